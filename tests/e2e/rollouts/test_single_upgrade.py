"""`windlass upgrade` on one machine. test_upgrade.py has four machines, traffic and broken releases."""

import os

import pytest

from tests.support.cluster import Cluster
from tests.support.environments import make_environment, windlass_wheel
from windlass.testing.ports import free_port


@pytest.fixture
def machine(tmp_path):
    """A cluster whose `windlass` on the PATH is installed in an environment that the upgrade may change."""
    python = make_environment(tmp_path / "environment")
    variables = {
        "PATH": f"{python.parent}:{os.environ['PATH']}",
        "HOME": str(tmp_path),
        "WINDLASS_DATA_DIR": str(tmp_path / "data"),
    }
    cluster = Cluster(tmp_path / "data", free_port(), os.environ | variables)
    try:
        cluster.run("windlass", "up", "--runtime=hollow", "--node-name=node1", f"--port={cluster.port}")
        yield cluster
    finally:
        for path in cluster.data_dir.glob("logs/rollout.log"):
            print(path.read_text())
        cluster.down("--purge")


def test_the_server_the_agent_and_the_command_get_the_new_version(machine, tmp_path):
    wheel = windlass_wheel(tmp_path, "99.0")

    machine.run("windlass", "upgrade", str(wheel), "--settle-seconds=0", timeout=800)

    assert machine.request("GET", "/version")["gitVersion"].endswith("+windlass.99.0")
    machine.wait(lambda: machine.get("node", "node1")["status"]["nodeInfo"]["kubeletVersion"].endswith(".99.0"))
    assert "99.0" in machine.run("windlass", "--version").stdout
    assert len(list(machine.data_dir.glob("before-upgrade-*.backup"))) == 1
