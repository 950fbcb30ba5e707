"""The agent is killed between any two side effects, twice in a pod's life: a new one goes on, once, and leaves nothing behind."""

from itertools import zip_longest

import pytest

from windlass_hostagent.failpoints import NAMES

pytestmark = [pytest.mark.root, pytest.mark.kubectl]

HOOKS = {
    "postStart": {"exec": {"command": ["true"]}},
    "preStop": {"exec": {"command": ["true"]}},
}


STARTING, ENDING = NAMES[: (split := NAMES.index("agent.after_pre_stop"))], NAMES[split:]
LIVES = [tuple(filter(None, pair)) for pair in zip_longest(STARTING, ENDING)]
"""Where the agent dies in one pod's life: once on its way up, once on its way down."""


@pytest.fixture(scope="module")
def start_agent(machine):
    with machine.agent_starter() as start:
        yield start


@pytest.fixture(scope="module")
def start_bare_agent(bare_machine):
    with bare_machine.agent_starter() as start:
        yield start


def survive(machine, start_agent, victim, failpoints):
    """Crash the agent once while a pod starts and once while it terminates, and check what the next agent makes of it."""
    starting, *ending = (f"{name}=crash" for name in failpoints)

    def replace_crashed_agent(failpoint=""):
        machine.wait(lambda: not machine.agent_runs())  # the API may show the step's result before the agent is dead
        start_agent(failpoint)

    def wait_without_a_crash(done):
        machine.wait(lambda: done() or not machine.agent_runs())
        assert machine.agent_runs(), machine.agent_log()

    machine.kill_agent()
    start_agent(starting)
    machine.create("victim", victim, terminationGracePeriodSeconds=60)  # preStop is skipped once this has expired
    replace_crashed_agent(*ending)
    wait_without_a_crash(lambda: machine.is_ready("victim"))
    assert len(machine.containers("victim")) == 2
    assert len(machine.containers("victim", "running")) == 2
    assert machine.main("victim")["restartCount"] == 0
    machine.delete("victim")
    if ending:
        replace_crashed_agent()
    wait_without_a_crash(lambda: machine.pod("victim") is None and machine.containers("victim") == [])
    machine.wait_footprint(machine.without_pods)


@pytest.mark.docker
@pytest.mark.parametrize("failpoints", LIVES, ids="+".join)
@pytest.mark.long
def test_killed_at(machine, start_agent, sleeper, failpoints):
    """Exactly one set of containers, never restarted; nothing leaks."""
    survive(machine, start_agent, sleeper(lifecycle=HOOKS), failpoints)


@pytest.mark.parametrize("failpoints", LIVES, ids="+".join)
def test_killed_at_without_a_daemon(bare_machine, start_bare_agent, sleeper, failpoints):
    survive(bare_machine, start_bare_agent, sleeper("host", lifecycle=HOOKS), failpoints)


@pytest.mark.docker
@pytest.mark.long
def test_what_runs_goes_on_while_the_agent_is_down(machine, sleeper):
    """The same containers with the same start, and a status that catches up."""
    machine.create("stays", sleeper())
    trapped = {"exec": {"command": ["sh", "-c", "until test -e /tmp/trapped; do sleep 0.1; done"]}}
    command = ["sh", "-c", "trap 'exit 0' TERM; : > /tmp/trapped; sleep 3600 & wait"]
    machine.create("ends", sleeper(command=command, lifecycle={"postStart": trapped}), restartPolicy="Never")
    machine.wait(lambda: machine.is_ready("stays"))
    machine.wait(lambda: machine.is_ready("ends"))
    before, ending = machine.main("stays"), machine.main("ends")["containerID"].removeprefix("docker://")
    machine.kill_agent()
    machine.dockerd.docker("kill", "--signal=TERM", ending)
    machine.wait(lambda: len(machine.containers("ends", "running")) == 1)
    machine.up()
    machine.wait(lambda: machine.pod("ends")["status"]["phase"] == "Succeeded")
    assert machine.main("stays") == before
    for name in ("stays", "ends"):
        machine.kubectl("delete", "pod", name, "--timeout=60s")
