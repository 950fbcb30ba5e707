"""A burst of pods is started, reported and removed a few at a time."""

import asyncio

import pytest

from tests.support.agent import make_pod
from windlass.apis.resources import CONFIGMAPS, PODS
from windlass_hostagent.fetch import ObjectFetcher
from windlass_hostagent.pods.slots import MIN_STALL_SECONDS
from windlass_hostagent.pods.status import announcer
from windlass_hostagent.pods.status.pod import QUEUED
from windlass_hostagent.pods.steps import volumes

LIMIT = 2
MAIN = {"name": "main", "image": "app:1"}


class Gate:
    """Holds the calls of a method until `opened` is set."""

    def __init__(self, owner, method):
        self.calls = []
        self.opened = asyncio.Event()
        self._call = getattr(owner, method)
        setattr(owner, method, self)

    async def __call__(self, *arguments, **options):
        self.calls.append(arguments)
        await self.opened.wait()
        return await self._call(*arguments, **options)


async def start(node):
    for slots in (node.context.starts, node.context.removals, node.context.status_writes):
        slots.limit = LIMIT
    await node.runtime.pull_image("app:1", None)
    await node.start()
    return node


@pytest.fixture
async def node(boxes):
    return await start(boxes())


async def add(node, names, **spec):
    for name in names:
        node.api.put(PODS, make_pod(name, uid=name, **spec))
    await node.settle()


async def delete(node, names):
    for name in names:
        pod = await node.api.get(PODS, name, "default")
        pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
        node.api.put(PODS, pod)
    await node.settle()


async def release(node, gate):
    gate.opened.set()
    await node.settle()


def status(node, name):
    return node.api.stored("pods", name)["status"]


async def test_pods_start_by_priority_and_finish_before_others_begin(node):
    sandboxes = Gate(node.runtime, "run_pod_sandbox")
    sandboxes.opened.set()
    starts = Gate(node.runtime, "start_container")
    await add(node, "abcd")
    await add(node, "e", priority=10)
    assert len(sandboxes.calls) == LIMIT
    await release(node, starts)
    assert [config.name for (config,) in sandboxes.calls] == list("abecd")
    assert [patch["status"]["phase"] for patch in node.api.patches] == ["Running"] * 5


@pytest.mark.parametrize(
    "spec",
    [
        {"containers": [{"name": "slow", "image": "large:1"}, MAIN]},
        {"containers": [{**MAIN, "lifecycle": {"postStart": {"sleep": {"seconds": 20}}}}]},
        {"initContainers": [{"name": "init", "image": "app:1", "command": ["sleep", "100"]}]},
        {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]},
    ],
    ids=["pull", "hook", "init", "mount"],
)
async def test_a_wait_occupies_no_slot(node, spec, monkeypatch):
    Gate(node.runtime, "pull_image")
    monkeypatch.setattr(volumes, "mount", lambda *_: asyncio.Future())
    await add(node, "abc", **spec)
    await add(node, "d")
    assert status(node, "d")["phase"] == "Running"


async def test_a_hanging_runtime_call_loses_its_slot(node):
    gate = Gate(node.runtime, "run_pod_sandbox")
    await add(node, "abc")
    gate.opened = asyncio.Event()
    gate.opened.set()
    await node.advance(MIN_STALL_SECONDS + 1)
    assert [status(node, name)["phase"] for name in "abc"] == ["Pending", "Pending", "Running"]


async def test_a_slow_node_keeps_the_limit_and_reports_few_waiting_pods(boxes, monkeypatch):
    monkeypatch.setattr(announcer, "QUEUED_AT_ONCE", 1)
    node = await start(boxes({"delays": {"start_container": 3}}))
    await add(node, "abcdefghijkl")
    await node.advance(9.5)
    assert [one.state for one in await node.runtime.list_containers()].count("created") == LIMIT
    waiting = status(node, "l")["containerStatuses"][0]["state"]["waiting"]
    assert waiting == {"reason": "ContainerCreating", "message": QUEUED}
    await node.advance(10)
    assert status(node, "l")["phase"] == "Running"
    assert sum(QUEUED in str(patch) for patch in node.api.patches) == 2


async def test_a_waiting_pod_is_deleted_at_once(node):
    gate = Gate(node.runtime, "run_pod_sandbox")
    await add(node, "abc")
    await delete(node, "c")
    assert node.api.stored("pods", "c") is None
    await release(node, gate)
    assert len(gate.calls) == LIMIT


async def test_a_pod_whose_restart_waits_is_not_ready(node):
    await add(node, "a")
    Gate(node.runtime, "run_pod_sandbox")
    await add(node, "bc")
    (container,) = await node.runtime.list_containers()
    await node.runtime.stop_container(container.id, 0)
    await node.advance(announcer.ANNOUNCE_SECONDS)
    assert not status(node, "a")["containerStatuses"][0]["ready"]


async def test_after_a_reboot_important_pods_are_first_and_the_others_wait(node, boxes):
    await add(node, "ab")
    await add(node, "c", priority=10)
    await node.crash()
    for sandbox in await node.runtime.list_pod_sandboxes():
        await node.runtime.stop_pod_sandbox(sandbox.id)
    gate = Gate(node.runtime, "run_pod_sandbox")
    successor = await start(boxes(runtime=node.runtime, api=node.api))
    await successor.advance(announcer.ANNOUNCE_SECONDS)
    assert [config.name for (config,) in gate.calls] == ["c", "a"]
    assert status(node, "b")["containerStatuses"][0]["state"]["waiting"]["message"] == QUEUED
    await release(successor, gate)
    assert status(node, "b")["containerStatuses"][0]["ready"]


async def test_a_newer_status_replaces_one_that_is_not_sent(node):
    gate = Gate(node.api, "patch")
    await add(node, "abc")
    assert len(gate.calls) == LIMIT
    *_, last = await node.runtime.list_containers()
    await node.runtime.stop_container(last.id, 0)
    await node.settle()
    await release(node, gate)
    assert [patch["status"]["containerStatuses"][0]["restartCount"] for patch in node.api.patches] == [0, 0, 1]


async def test_a_mass_deletion_signals_all_and_removes_a_few_at_a_time(node):
    await add(node, "abcde")
    signals = Gate(node.runtime, "stop_container")
    removals = Gate(node.runtime, "remove_pod_sandbox")
    await delete(node, "abcde")
    assert len(signals.calls) == 5
    await release(node, signals)
    assert len(removals.calls) == LIMIT
    await release(node, removals)
    assert not node.api.objects


async def test_a_new_agent_adopts_a_few_at_a_time_and_writes_nothing(node, boxes):
    await add(node, "abcde")
    await node.crash()
    node.api.patches.clear()
    gate = Gate(node.runtime, "pod_sandbox_status")
    successor = await start(boxes(runtime=node.runtime, api=node.api))
    assert len(gate.calls) == LIMIT
    await successor.advance(announcer.QUEUED_SECONDS + 1)
    await release(successor, gate)
    assert len(set(gate.calls)) == 5
    assert not node.api.patches


async def test_a_burst_shares_a_read_and_a_later_pod_gets_the_new_content(node):
    node.context.fetch = ObjectFetcher(node.api, node.clock)
    reads = Gate(node.api, "get")
    creations = Gate(node.runtime, "create_container")
    reads.opened.set()
    creations.opened.set()
    for names, value in (("abcde", "old"), ("f", "new")):
        node.api.put(CONFIGMAPS, {"metadata": {"name": "env", "namespace": "default"}, "data": {"KEY": value}})
        await add(node, names, containers=[{**MAIN, "envFrom": [{"configMapRef": {"name": "env"}}]}])
    assert [config.env["KEY"] for _, config in creations.calls] == ["old"] * 5 + ["new"]
    assert sum(resource is CONFIGMAPS for resource, *_ in reads.calls) == 2
