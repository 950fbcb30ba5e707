"""Containers that exit for good in a pod that always restarts, and exits that only look like it."""

import pytest

from tests.support.restarting_node import Machine, containers, every_loss, with_and_without_api
from windlass.apis.resources import PODS
from windlass_hostagent.cleanup import record_exits
from windlass_hostagent.pods.termination_reason import TerminationReason
from windlass_kinds.objects.pods import has_completed, has_failed_for_good

LIMITS = "windlass.dev/restart-limits"


@pytest.fixture
def machine(boxes):
    return Machine(boxes)


@pytest.fixture
def limited(pod):
    def build(limits="main=0", kind="ReplicaSet", **spec):
        made = pod(**spec)
        owner = {"apiVersion": "apps/v1", "kind": kind, "name": "web", "uid": "owner", "controller": True}
        made["metadata"] |= {"annotations": {LIMITS: limits}, "ownerReferences": [owner]}
        return made

    return build


async def exit_and_wait(machine, name, code=0):
    await machine.exit(name, code)
    await machine.node.advance(30)


@every_loss
@with_and_without_api
async def test_an_exit_with_0_completes_the_pod(machine, limited, loss, reachable):
    await machine.run(limited(), reachable=reachable)
    await exit_and_wait(machine, "main")
    await machine.restart_after(loss)
    assert machine.starts == ["main"]
    assert has_completed({"status": machine.status})


@pytest.mark.parametrize(("limits", "kind"), [("other=0", "ReplicaSet"), ("main=0", "StatefulSet")])
async def test_other_containers_restart_as_usual(machine, limited, limits, kind):
    await machine.run(limited(limits, kind))
    await exit_and_wait(machine, "main")
    assert machine.starts == ["main", "main"]


@every_loss
async def test_a_failure_is_final_until_the_limit_is_raised(machine, limited, loss):
    await machine.run(limited("main=1"))
    for _ in range(2):
        await exit_and_wait(machine, "main", 3)
    await machine.restart_after(loss)
    stored = machine.api.stored("pods", "web")
    assert (len(machine.starts), machine.status["phase"]) == (2, "Running")
    assert has_failed_for_good(stored, machine.entry("main"))
    machine.api.put(PODS, stored | {"metadata": stored["metadata"] | {"annotations": {LIMITS: "main=unlimited"}}})
    await machine.node.advance(30)
    assert len(machine.starts) == 3


@pytest.mark.parametrize("code", [0, 143])
@pytest.mark.parametrize("loss", ["reboot", "reboot_and_prune"])
async def test_an_exit_at_a_shutdown_is_not_final(machine, limited, loss, code):
    await machine.run(limited())
    await machine.exit("main", code)  # the agent sees it, a moment before the sandbox stops
    await machine.restart_after(loss)
    assert (machine.starts, machine.status["phase"]) == (["main", "main"], "Running")


async def test_an_exit_during_an_aborted_cleanup_is_not_final(machine, limited):
    await machine.run(limited())
    await machine.node.crash()
    await record_exits(machine.runtime, machine.node.context.data_dir)
    await machine.exit("main")
    await machine.up()
    await machine.node.advance(30)
    assert machine.starts == ["main", "main"]


async def test_down_keeps_an_exit_that_no_agent_saw(machine, limited):
    await machine.run(limited())
    await machine.node.crash()
    await machine.exit("main")
    await machine.restart_after("down")
    assert (machine.starts, machine.status["reason"]) == (["main"], "Completed")


async def test_an_evicted_pod_has_not_completed(machine, limited):
    async def exit_gracefully(container_id, _seconds):
        machine.runtime._finish(machine.runtime._containers[container_id], 0, "")

    await machine.run(limited())
    machine.runtime.stop_container = exit_gracefully
    await machine.node.manager.terminate("uid-1", TerminationReason("Evicted", "low on memory"))
    assert machine.status["phase"] == "Succeeded"
    assert not has_completed({"status": machine.status})


async def test_a_finished_container_leaves_its_pod_ready(machine, limited):
    await machine.run(limited("seed=0 main=0", containers=containers("main", "seed")))
    await exit_and_wait(machine, "seed")
    conditions = {condition["type"]: condition["status"] for condition in machine.status["conditions"]}
    assert (len(machine.starts), machine.status["phase"], conditions["Ready"]) == (2, "Running", "True")


@pytest.fixture
def once(limited):
    made = limited("main=unlimited")
    made["metadata"]["annotations"]["windlass.dev/runs-once"] = "main"
    return made


@with_and_without_api
@pytest.mark.parametrize("loss", ["reboot", "reboot_and_prune", "down"])
async def test_a_container_that_runs_once_stays_down(machine, once, loss, reachable):
    await machine.run(once, reachable=reachable)
    await machine.restart_after(loss)
    assert (machine.starts, machine.status["phase"]) == (["main"], "Failed")


@pytest.mark.parametrize("is_own_exit", [True, False])
async def test_only_its_own_exit_completes_a_single_run(machine, once, is_own_exit):
    await machine.run(once)
    await (exit_and_wait(machine, "main") if is_own_exit else machine.exit("main"))
    await machine.restart_after("reboot")
    assert machine.starts == ["main"]
    assert has_completed({"status": machine.status}) == is_own_exit
