"""`windlass convert` under a steady writer. `tests/apps/test_growth.py` interrupts every step, with real containers."""

import base64
import os
import signal
import sys

import pytest

from tests.support import interrupt
from tests.support.cluster import Cluster
from tests.support.writer import VALUE, Writer
from windlass.testing.ports import free_port

pytestmark = [pytest.mark.zookeeper, pytest.mark.long]
COMMIT = "windlass_cluster.growth.conversion:Conversion.commit"


@pytest.fixture
def sqlite_cluster(tmp_path):
    environment = {**os.environ, "WINDLASS_DATA_DIR": str(tmp_path / "data")}
    cluster = Cluster(tmp_path / "data", free_port(), environment, runtime="hollow")
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.down("--purge")


def test_a_killed_conversion_leaves_sqlite_serving_and_the_next_one_loses_no_write(sqlite_cluster):
    cluster, agent = sqlite_cluster, sqlite_cluster.process("hostagent")
    assert "run `windlass convert`" in cluster.windlass("up", "--store", "zookeeper", check=False).stderr
    with Writer(cluster.data_dir) as writer:
        writer.wait_for_write()
        killed = cluster.run(sys.executable, "-P", interrupt.__file__, COMMIT, "SIGKILL", "convert", check=False)
        assert killed.returncode == -signal.SIGKILL, killed.stderr
        writer.wait_for_write()
        cluster.wait(lambda: "store sqlite" in (cluster.data_dir / "logs/watchdog.log").read_text())
        converted = cluster.windlass("convert")
        assert "uses ZooKeeper" in converted.stdout
        writer.wait_for_write()
    writer.check(cluster.api)
    assert cluster.process("hostagent") == agent
    assert "only control plane" in cluster.windlass("demote", check=False).stderr

    secret = base64.b64encode(VALUE.encode())
    transactions = b"".join(path.read_bytes() for path in (cluster.data_dir / "zookeeper").rglob("log.*"))
    assert b"write-" in transactions
    assert secret not in transactions

    assert not list(cluster.data_dir.glob("state.db*"))
    (backup,) = cluster.data_dir.glob("store-backups/before-conversion-*")
    assert str(backup) in converted.stdout
    assert "can be read from" not in cluster.windlass("doctor", check=False).stdout
    cluster.windlass("down", "--keep-pods")
    key_file = f"--passphrase-file={cluster.data_dir}/state.key"
    cluster.windlass("restore", str(backup), "--store=sqlite", key_file)
    assert "store sqlite" in cluster.windlass("up", "--store=sqlite").stdout
