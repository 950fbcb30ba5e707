"""Work that must run once does not run again, whatever the runtime, the agent and the API server forget."""

import pytest

from tests.support.restarting_node import Machine, containers, every_loss, with_and_without_api
from windlass_hostagent.pods.history import history_path
from windlass_hostagent.pods.termination_reason import TerminationReason


@pytest.fixture
def machine(boxes):
    return Machine(boxes)


@every_loss
@with_and_without_api
async def test_an_interrupted_pod_that_never_restarts_fails(machine, pod, loss, reachable):
    await machine.run(pod(restartPolicy="Never", containers=containers("done", "busy")), reachable=reachable)
    await machine.exit("done")
    await machine.restart_after(loss)
    assert (sorted(machine.starts), machine.status["phase"]) == (["busy", "done"], "Failed")
    assert machine.entry("done")["state"]["terminated"]["exitCode"] == 0
    assert machine.entry("busy")["state"]["terminated"]["exitCode"] == 137


@every_loss
@with_and_without_api
async def test_only_unfinished_containers_run_again_on_failure(machine, pod, loss, reachable):
    made = pod(restartPolicy="OnFailure", initContainers=containers("init"), containers=containers("done", "busy"))
    await machine.run(made, reachable=reachable)
    await machine.exit("done")
    machine.starts.clear()
    await machine.restart_after(loss)
    await machine.exit("busy")
    assert (machine.starts, machine.status["phase"]) == (["init", "busy"], "Succeeded"), "a sandbox is initialized"


@pytest.mark.parametrize("policy", ["Never", "OnFailure"])
async def test_down_keeps_a_success_that_no_agent_saw(machine, pod, policy):
    await machine.run(pod(restartPolicy=policy))
    await machine.node.crash()
    await machine.exit("main")
    await machine.restart_after("down")
    assert (machine.starts, machine.status["phase"]) == (["main"], "Succeeded")


async def test_the_status_alone_protects_a_pod_of_an_earlier_release(machine, pod):
    await machine.run(pod(restartPolicy="Never"))
    history_path(machine.node.context.data_dir, "uid-1").unlink()
    await machine.restart_after("reboot_and_prune")
    assert (machine.starts, machine.status["phase"]) == (["main"], "Failed")


async def test_a_start_is_recorded_before_it_happens(machine, pod):
    start = machine.runtime.start_container

    async def start_and_hang(container_id):
        await start(container_id)
        await machine.node.clock.sleep(3600)

    machine.runtime.start_container = start_and_hang
    await machine.run(pod(restartPolicy="Never"))
    with history_path(machine.node.context.data_dir, "uid-1").open("a") as file:
        file.write('\n{"torn by a power fail')
    await machine.restart_after("reboot_and_prune")
    assert (machine.starts, machine.status["phase"]) == (["main"], "Failed")


async def test_a_start_that_cannot_be_recorded_waits(machine, pod):
    path = history_path(machine.node.context.data_dir, "uid-1")
    path.mkdir(parents=True)
    await machine.run(pod(restartPolicy="Never"))
    assert machine.starts == []
    assert "cannot record the start" in machine.entry("main")["state"]["waiting"]["message"]
    path.rmdir()
    await machine.node.advance(11)
    assert machine.starts == ["main"]


async def test_a_shutdown_that_the_api_server_missed_is_reported_after_the_boot(machine, pod):
    await machine.run(pod(restartPolicy="OnFailure"))
    machine.reach_api(reachable=False)
    await machine.node.manager.terminate("uid-1", TerminationReason("Terminated", "node shutdown"))
    await machine.restart_after("reboot")
    assert (machine.starts, machine.status["phase"], machine.status["reason"]) == (["main"], "Failed", "Terminated")


async def test_a_new_sandbox_keeps_the_last_state_and_the_previous_log(machine, pod):
    await machine.run(pod())
    for restarts in (1, 2):
        before = machine.entry("main")["containerID"]
        await machine.restart_after("reboot")
        main = machine.entry("main")
        assert (main["restartCount"], main["lastState"]["terminated"]["containerID"]) == (restarts, before)
        assert await machine.runtime.container_status(before.rpartition("/")[2])
        assert len(await machine.runtime.list_pod_sandboxes()) == 2
        assert "SandboxChanged" in machine.node.recorder.reasons()
    assert not history_path(machine.node.context.data_dir, "uid-1").exists()
