"""Third-party plugins in a replay: what a policy's name means, the handle, and failures."""

import asyncio

import numpy as np
import pytest

from windlass.aio import offload
from windlass.apis.resources import CONFIGMAPS, PODS
from windlass.errors import ConfigError, ConflictError, PluginError
from windlass.plugin.interfaces.scheduler import SUCCESS, Code, PluginStatus
from windlass.plugin.traces import TraceNode, TraceTask, Workload
from windlass.testing.replay import compare_policies

NODES = [TraceNode(f"node{number}", cpu_millis=4000) for number in range(3)]
WORKLOAD = Workload(NODES, [TraceTask("small", cpu_millis=1000, arrival_seconds=0, duration_seconds=10)] * 3)


class Fullest:
    def score(self, _pod, nodes):
        return 100.0 * nodes.requested("cpu") / nodes.allocatable("cpu")


def placements(policy):
    return policy["runs"][0]["placements"]


def nodes_used(results):
    return {name: len({entry["nodes"][0] for entry in placements(policy)}) for name, policy in results.items()}


def test_default_leaves_out_third_parties_and_profiles_include_them(install):
    config = {"windlass-scheduler": {"profiles": {"without": {"plugins": {"Mine": {"enabled": False}}}}}}
    expected = {"default": 3, "Mine": 1, "mine": 1, "default-scheduler": 1, "without": 3, "NodePorts": 3}
    results = compare_policies(WORKLOAD, list(expected), plugins=install(Fullest), config=config, placements=True)
    assert nodes_used(results) == expected


def test_default_has_the_built_in_that_a_third_party_replaces(install):
    workload = Workload(NODES, [TraceTask("large", cpu_millis=4000)] * 4)
    results = compare_policies(workload, ["default", "Mine"], plugins=install(Fullest, replaces="NodeResourcesFit"))
    assert (results["default"]["unplacedTasks"], results["Mine"]["unplacedTasks"]) == (1, 0)


def test_a_wrong_name_lists_the_right_ones(install):
    with pytest.raises(ConfigError, match=r"'best'; choose default, a profile \(default-scheduler\).* Mine, "):
        compare_policies(WORKLOAD, ["best"], plugins=install(Fullest))


def test_the_seed_decides_what_a_plugin_draws(install):
    class Dice:
        row_local = False

        def score(self, _pod, nodes):
            return np.random.random(nodes.size) * 100  # noqa: NPY002 - as an author might

    first, second = (
        compare_policies(WORKLOAD, ["Mine"], plugins=install(Dice), seeds=3, placements=True) for _ in range(2)
    )
    assert first == second
    assert len({str(run["placements"]) for run in first["Mine"]["runs"]}) > 1


def test_a_plugin_uses_the_client_the_informers_the_clock_and_threads(install):
    class OpensLater:
        async def start(self, handle):
            self.handle = handle
            self.open = handle.informers.informer(CONFIGMAPS, label_selector="gate=open")
            self.waiting = handle.informers.informer(PODS, field_selector="spec.nodeName=")
            await self.open.wait_synced()
            self.open.on_event(lambda *_: handle.activate([pod["metadata"]["uid"] for pod in self.waiting.list()]))
            self.task = asyncio.create_task(self.open_gate(handle.client))

        async def open_gate(self, client):
            closed = await client.create(CONFIGMAPS, {"metadata": {"name": "gate"}}, "default")
            await self.handle.clock.sleep(3600)
            await asyncio.sleep(await offload(int, "60"))
            await client.patch(CONFIGMAPS, "gate", {"metadata": {"labels": {"gate": "open"}}}, "default")
            with pytest.raises(ConflictError):
                await client.update(CONFIGMAPS, closed)
            seen.append(self.handle.clock.monotonic())

        def pre_enqueue(self, _pod):
            return SUCCESS if self.open.list() else PluginStatus(Code.UNSCHEDULABLE, "closed")

    seen = []
    assert compare_policies(WORKLOAD, ["Mine"], plugins=install(OpensLater))["Mine"]["meanWaitSeconds"] == 3660
    assert seen == [3660]


def test_packing_waits_for_permit(install):
    class Slow:
        async def permit(self, _pod, _node_name):
            await asyncio.sleep(5)
            return SUCCESS

    assert compare_policies(WORKLOAD, ["Mine"], plugins=install(Slow), mode="packing")["Mine"]["unplacedTasks"] == 0


def fail(*_):
    raise ZeroDivisionError("oops")


async def fail_later(*_):
    fail()


async def fail_in_handler(_self, handle):
    handle.informers.informer(PODS).on_event(fail)


async def fail_in_callback(_self, _handle):
    asyncio.get_running_loop().call_soon(fail)


async def never_return(*_):
    await asyncio.Event().wait()


@pytest.mark.parametrize(
    ("methods", "message"),
    [
        ({"__init__": fail, "score": fail}, "cannot be built.*oops"),
        ({"score": fail}, "score raised ZeroDivisionError: oops"),
        ({"score": lambda *_: [1]}, "scores must be 3 numbers"),
        ({"queue_sort": fail}, "queue_sort raised"),
        ({"add_pod": fail, "remove_pod": fail}, "add_pod raised"),
        ({"permit": fail_later}, "permit.*oops"),
        ({"reserve": lambda *_: PluginStatus(Code.ERROR, "oops"), "unreserve": lambda *_: None}, "an error: oops"),
        ({"start": fail_later}, "start.*oops"),
        ({"start": fail_in_handler}, "ZeroDivisionError: oops"),
        ({"start": fail_in_callback}, "ZeroDivisionError: oops"),
        ({"start": never_return}, "`start` of a scheduler plugin waits"),
    ],
)
def test_a_failure_is_an_error_and_not_a_score(install, methods, message):
    with pytest.raises(PluginError, match=f"(?s)policy 'Mine', seed 0: .*{message}"):
        compare_policies(WORKLOAD, ["Mine"], plugins=install(type("Broken", (), methods)))


def test_endless_preemption_is_an_error(install, monkeypatch):
    class Evicts:
        async def start(self, handle):
            self.client = handle.client

        async def bind(self, pod, node_name):
            await self.client.bind(pod.namespace, pod.name, node_name)
            await self.client.evict(pod.namespace, pod.name)
            return SUCCESS

    monkeypatch.setattr("windlass_replay.tasks.MAX_RESTARTS", 5)
    with pytest.raises(PluginError, match="'small' was preempted 5 times"):
        compare_policies(WORKLOAD, ["Mine"], plugins=install(Evicts))
