"""`windlass down` on one machine whose servers share a process, so that the API is the first thing that could stop."""

import os

import pytest

from tests.support.cluster import Cluster
from tests.support.containers import RUN
from tests.support.pods import pod_manifest
from windlass.testing.netns import private_network
from windlass.testing.ports import free_port

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.busybox]
HOOK = "echo hook >>/mnt/log; busybox nc -w 5 kubernetes.default 443 </dev/null && echo api >>/mnt/log; true"


@pytest.fixture
def machine(tmp_path):
    with private_network():
        environment = {**os.environ, "HOME": str(tmp_path)}
        made = Cluster(tmp_path / "d", free_port(), environment, runtime="process", extra=["--single-process"])
        try:
            yield made
        finally:
            made.down("--purge")


def test_a_hook_runs_with_the_api_and_also_without_an_agent(machine, tmp_path):
    log = tmp_path / "shared/log"
    log.parent.mkdir()
    log.touch()
    container = {
        "command": ["sh", "-c", f"echo start >>/mnt/log; {RUN}"],
        "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", HOOK]}}},
        "volumeMounts": [{"name": "shared", "mountPath": "/mnt"}],
    }
    volumes = [{"name": "shared", "hostPath": {"path": str(log.parent)}}]
    machine.up()
    machine.create("default", pod_manifest(image="host", container=container, volumes=volumes))
    machine.wait_ready("default", "web")
    machine.wait(lambda: "start" in log.read_text())
    machine.down()
    assert log.read_text().split() == ["start", "hook", "api"]

    log.write_text("")
    machine.up()
    machine.wait(lambda: "start" in log.read_text())
    machine.wait_ready("default", "web")
    machine.down("--keep-pods")
    machine.down()
    assert log.read_text().split()[:2] == ["start", "hook"]
