"""Pods that change while a new agent is still collecting what the previous one left."""

import asyncio

import pytest

from tests.support.agent import make_pod
from tests.support.container_journal import Journal
from windlass import NotFoundError
from windlass.apis.resources import PODS
from windlass_hostagent.pods.manager import COLLECT_SECONDS, PodManager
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


@pytest.fixture(params=["agent was stopped", "agent runs"])
async def orphaned(request, boxes):
    """A node whose pod `web` has just vanished, as in a restore. It takes 60 s for its hook, and 40 s to exit."""
    box = boxes()
    box.context.runtime_name = "toy"  # a simulated node records no hooks
    await box.start()
    container = {"name": "app", "image": "app:1", "lifecycle": {"preStop": {"exec": {"command": ["save"]}}}}
    annotations = {"hollow.windlass.dev/stop-seconds": "40"}
    spec = {"initContainers": [{"name": "exited", "image": "app:1"}], "terminationGracePeriodSeconds": 600}
    box.api.put(PODS, make_pod(containers=[container], annotations=annotations, **spec))
    await box.advance(5)
    box.journal = Journal(box)
    box.journal.exec_seconds["save"] = 60
    last = box.api.objects.pop(("pods", "default", "web"))
    if request.param == "agent runs":
        box.manager.on_event("DELETED", last, None)
    else:
        await box.crash()
        box.manager = PodManager(box.context)
        await box.start()
    await box.advance(COLLECT_SECONDS)
    return box


async def test_an_orphan_gets_its_hook_once_and_its_grace_period(orphaned):
    await orphaned.advance(96)
    assert [entry[:2] for entry in orphaned.journal.entries] == [
        ("exec", "save"),
        ("stop", "app 540"),
        ("stopped", "app"),
    ]
    assert not await orphaned.runtime.list_pod_sandboxes()


async def test_only_a_pod_that_may_share_its_data_waits_for_an_orphan(orphaned):
    claim = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    pods = {
        "claim": ("default", [claim]),
        "path": ("default", [{"name": "data", "hostPath": {"path": "/srv"}}]),
        "stateless": ("default", []),
        "elsewhere": ("other", [claim]),
    }
    for name, (namespace, volumes) in pods.items():
        pod = make_pod(name, uid=name, containers=[{"name": name, "image": "app:1"}], volumes=volumes)
        pod["metadata"]["namespace"] = namespace
        orphaned.api.put(PODS, pod)
    await orphaned.advance(94)
    assert sorted(orphaned.journal.order("start")) == ["elsewhere", "stateless"]
    assert orphaned.recorder.reasons().count("WaitingForDeletedPod") == 2
    await orphaned.advance(2)
    assert sorted(orphaned.journal.order("start")) == sorted(pods)


async def test_a_pod_that_returns_while_it_stops_starts_again(boxes):
    box = boxes()
    await box.start()
    pod = make_pod(annotations={"hollow.windlass.dev/stop-seconds": "20"})
    box.api.put(PODS, pod)
    await box.settle()
    journal = Journal(box)
    box.manager.on_event("DELETED", box.api.objects.pop(("pods", "default", "web")), None)
    await box.advance(1)
    box.api.put(PODS, pod)
    await box.advance(20)
    assert [entry[0] for entry in journal.entries] == ["stop", "stopped", "start"]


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
