"""Real applications on a server like a user's: a network namespace with a stock Docker daemon and a CA on the side.

Each module's cluster is started by the commands of docs/compose/web_application.md. `make test-apps` fills build/apps first.
"""

import os
import shutil
import sys
from contextlib import suppress
from pathlib import Path

import pytest
import tomli_w

from tests.apps.guide import BASE_IMAGE, ROOT, Guide
from tests.support.cluster import Cluster
from tests.support.manual import opening, steps_of
from tests.support.pebble import run_pebble
from tests.support.traffic import ADDRESS, HOST
from windlass.testing.dockerd import PrivateDockerd

LOGS = ROOT / "build/apps/logs"
"""Keeps the logs of each module's last run: those of Windlass, and of the containers that existed at its end."""
CERTIFICATE_SECONDS = 150
"""It is renewed after 100 seconds, which leaves a busy machine 50 to do so."""


def pytest_addoption(parser):
    parser.addoption("--runtime", default="docker", help="the container runtime of the cluster in tests/apps")


@pytest.fixture(scope="session")
def dockerd():
    with PrivateDockerd.temporary(options=["--bridge="]) as daemon:  # Docker's default bridge
        daemon.docker(
            "import", "--change=ENV PATH=/usr/local/bin:/usr/bin", str(ROOT / "build/apps/root.tar"), BASE_IMAGE
        )
        yield daemon


@pytest.fixture(scope="session")
def authority(tmp_path_factory):
    with run_pebble(tmp_path_factory.mktemp("pebble"), 80, address=ADDRESS, validity_seconds=CERTIFICATE_SECONDS) as ca:
        yield ca


@pytest.fixture(scope="module")
def guide(request, tmp_path_factory, dockerd, authority):
    home = tmp_path_factory.mktemp("home")
    folder = shutil.copytree(ROOT / "examples/webapp", home / "webapp")
    (folder / "windlass.toml").write_text(
        tomli_w.dumps({"plugins": {"config": {"windlass-network-acme": authority.config}}})
    )
    (home / "ca.pem").write_text(authority.root())
    (home / ".curlrc").write_text(f"cacert = {home}/ca.pem\nconnect-to = {HOST}::{ADDRESS}:\nsilent\nshow-error\n")
    environment = {
        **{name: value for name, value in os.environ.items() if "proxy" not in name.lower()},
        "HOME": str(home),
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "DOCKER_HOST": dockerd.endpoint,
        "WINDLASS_DATA_DIR": str(home / "data"),
        "KUBECONFIG": str(home / "data/admin.kubeconfig"),
    }
    return Guide(Cluster(home / "data", 6443, environment, runtime=request.config.getoption("runtime")), folder)


@pytest.fixture(scope="module")
def cluster(request, guide, log_root):
    cluster = guide.cluster
    cluster.run("iptables", "-P", "FORWARD", "DROP")  # Docker sets it only where forwarding was off, as on a new server
    try:
        start, _ = steps_of(opening("compose/web_application.md"))[0]
        guide.run(start)
        yield cluster
    finally:
        logs = LOGS / request.path.stem
        shutil.rmtree(logs, ignore_errors=True)
        for folder in (cluster.data_dir / "logs", log_root / "containers"):
            with suppress(OSError):
                shutil.copytree(folder, logs, dirs_exist_ok=True)
        cluster.down("--purge")
