"""Pods that change while a new agent is still collecting what the previous one left."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from tests.support.agent import make_pod
from windlass import NotFoundError
from windlass.apis.resources import PODS
from windlass_hostagent.pods.manager import COLLECT_SECONDS
from windlass_hostagent.server.lookup import Lookup


class SlowNetwork:
    def __init__(self):
        self.proceed = asyncio.Event()

    async def gc(self, _valid):
        await self.proceed.wait()


@pytest.mark.parametrize("change", ["deleted", "force deleted", "replaced"])
async def test_a_pod_gets_one_worker_with_its_latest_state(boxes, change):
    first = boxes()
    await first.start()
    first.api.put(PODS, make_pod())
    await first.settle()
    await first.crash()
    box = boxes(runtime=first.runtime, api=first.api)
    network = box.context.network = SlowNetwork()
    await box.start()
    if change == "deleted":
        pod = box.api.stored("pods", "web")
        box.api.put(PODS, {**pod, "metadata": {**pod["metadata"], "deletionTimestamp": "2026-01-01T00:00:00Z"}})
    else:
        await box.api.delete(PODS, "web", "default", grace_period_seconds=0)
    if change == "replaced":
        box.api.put(PODS, make_pod(uid="uid-2"))
    await box.settle()
    if change == "replaced":
        assert len(await box.runtime.list_pod_sandboxes()) == 1, "gc would detach a new sandbox"
    network.proceed.set()
    await box.advance(5)
    remaining = ["uid-2"] * (change == "replaced")
    assert [pod["metadata"]["uid"] for pod in box.manager.pods()] == remaining
    assert [one.labels["io.kubernetes.pod.uid"] for one in await box.runtime.list_pod_sandboxes()] == remaining
    assert not any(task.done() for task in box.tasks)


async def hang(*_arguments):
    await asyncio.Event().wait()


async def test_an_orphan_whose_removal_hangs_does_not_stop_other_pods(boxes, monkeypatch):
    first = boxes()
    await first.start()
    first.api.put(PODS, make_pod())
    await first.settle()
    await first.crash()
    first.api.objects.clear()
    monkeypatch.setattr(first.runtime, "stop_pod_sandbox", hang)
    box = boxes(runtime=first.runtime, api=first.api)
    await box.start()
    box.api.put(PODS, make_pod("later", uid="uid-2"))
    await box.advance(COLLECT_SECONDS)
    assert box.api.stored("pods", "later")["status"]["phase"] == "Running"


async def test_an_orphan_gets_its_stop_signal_before_its_removal(boxes, monkeypatch):
    first = boxes()
    await first.start()
    first.api.put(PODS, make_pod())
    await first.settle()
    await first.crash()
    first.api.objects.clear()
    (container,) = await first.runtime.list_containers()
    stop_container = AsyncMock(wraps=first.runtime.stop_container)
    monkeypatch.setattr(first.runtime, "stop_container", stop_container)
    box = boxes(runtime=first.runtime, api=first.api)
    await box.start()
    await box.advance(COLLECT_SECONDS)
    assert stop_container.call_args_list[0].args == (container.id, 1)
    assert not await box.runtime.list_pod_sandboxes()


async def test_a_request_for_a_pod_lists_no_other_pod(boxes, monkeypatch):
    box = boxes()
    await box.start()
    box.api.put(PODS, make_pod())
    box.api.put(PODS, make_pod("other", uid="uid-2"))
    await box.settle()
    (wanted,) = [c for c in await box.runtime.list_containers() if c.labels["io.kubernetes.pod.uid"] == "uid-1"]
    listed, list_containers = set(), box.runtime.list_containers
    monkeypatch.setattr(box.runtime, "list_pod_sandboxes", None)
    monkeypatch.setattr(box.runtime, "list_containers", lambda one="": listed.add(one) or list_containers(one))
    lookup = Lookup(box.runtime, box.manager)
    assert await lookup.running_container("default", "web", wanted.name, "uid-1") == wanted.id
    assert listed == set()
    with pytest.raises(NotFoundError):
        await lookup.running_container("default", "web", wanted.name, "uid-of-an-earlier-pod")
    assert (await lookup.ready_sandbox("default", "web")).id == wanted.sandbox_id
    assert await lookup.attempts("default", "absent", wanted.name) == []
    assert listed == {wanted.sandbox_id}


@pytest.mark.parametrize("is_watched", [True, False], ids=["while the agent runs", "while it is down"])
async def test_a_container_whose_sandbox_was_removed_does_not_run_beside_its_successor(boxes, is_watched):
    box = boxes()
    await box.start()
    box.api.put(PODS, make_pod())
    await box.settle()
    if not is_watched:
        await box.crash()
    sandbox_id, _ = box.runtime._sandboxes.popitem()
    box.runtime._emit("removed", sandbox_id, "")
    if not is_watched:
        box = boxes(runtime=box.runtime, api=box.api)
        await box.start()
    await box.advance(1)
    assert [(c.attempt, c.state) for c in await box.runtime.list_containers()] == [(1, "running")]
