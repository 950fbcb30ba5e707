"""The Docker daemon is killed and comes back; the machine loses power and comes back."""

import subprocess

import pytest

from tests.support.processes import kill

pytestmark = [
    pytest.mark.long,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.kubectl,
    pytest.mark.busybox,
    pytest.mark.xdist_group("node-faults"),
]


@pytest.fixture
def pod(machine, sleeper):
    machine.wait_footprint(machine.without_pods)  # the agent may still be cleaning up after an earlier test
    machine.create("target", sleeper())
    machine.wait(lambda: machine.is_ready("target"))
    yield "target"
    machine.kubectl("delete", "pod", "target", "--timeout=60s", "--ignore-not-found")


def size(machine):
    """How many links, addresses and directories pods have."""
    return {what: len(names) for what, names in machine.footprint().items()}


def runs_again(machine, pod, before):
    """The pod is Ready after exactly one more start, with one set of containers and as many addresses as before."""
    machine.wait(lambda: machine.main(pod).get("restartCount") == 1 and machine.is_ready(pod))
    assert machine.main(pod)["containerID"] != before["containerID"]
    assert len(machine.containers(pod, "running")) == 2


def test_the_daemon_is_killed(machine, pod):
    """The pod is back with one restart more, and holds one address."""
    before, held = machine.main(pod), size(machine)
    machine.dockerd.kill()
    machine.wait(lambda: machine.node_condition()["status"] == "False")
    machine.dockerd.start()
    runs_again(machine, pod, before)
    machine.wait(lambda: machine.node_condition()["status"] == "True")
    machine.wait(lambda: size(machine) == held)


def test_the_machine_loses_power(machine, pod):
    """All processes end at once, links and what lies in memory are gone; the cluster starts and converges."""
    before, held = machine.main(pod), size(machine)
    records = [machine.record(path.stem) for path in (machine.data_dir / "run").glob("*.json")]
    kill(*(record["pid"] for record in records))
    machine.dockerd.power_off()
    subprocess.run(["ip", "link", "delete", machine.bridge], check=True)
    assert not machine.has_bridge()

    machine.dockerd.start()
    machine.up()
    runs_again(machine, pod, before)
    machine.wait(lambda: size(machine) == held)
