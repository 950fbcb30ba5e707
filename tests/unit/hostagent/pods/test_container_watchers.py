"""Workers read containers before they are removed, and cannot prevent that."""

import asyncio
from types import SimpleNamespace

import falcon.asgi
import falcon.testing
import pytest

from tests.support.agent import extension
from windlass.apis.resources import PODS
from windlass.errors import NotFoundError
from windlass_hostagent.eviction.reclaim import DiskReclaimer
from windlass_hostagent.pods.watching import watchers
from windlass_hostagent.server.workers import MAX_BODY_BYTES, WorkerRoutes
from windlass_hostlib.workers import PodStage, WorkerResponse


class Worker:
    def __init__(self, box):
        self.box, self.read, self.stages, self.frees = box, [], set(), False
        self.extension = extension("node_workers/toy", self)
        box.context.watchers.add([self.extension], watchers.RuntimeNode(box.runtime, box.clock))

    def watch(self, _node):
        return True

    def on_containers(self, pod):
        self.stages.add(pod.stage)
        raise RuntimeError("a bug")

    async def before_removal(self, pod):
        self.read += [(pod.stage, c.attempt) for c in pod.containers if await self.box.runtime.container_status(c.id)]
        await asyncio.Event().wait()

    async def free_disk(self):
        return self.frees

    async def serve(self, request):
        if request.path != ("a", "b"):
            raise NotFoundError("no") if request.path == ("c",) else KeyError
        return WorkerResponse(request.body + request.params["x"].encode(), headers={"A": request.method})


@pytest.fixture(autouse=True)
def no_patience(monkeypatch):
    monkeypatch.setattr(watchers, "CALL_SECONDS", 0)


async def test_every_attempt_is_offered_before_its_removal(boxes, pod):
    box = boxes()
    worker = Worker(box)
    await box.start()
    box.api.put(PODS, pod())
    for _ in range(3):
        await box.advance(100)
        for container in await box.runtime.list_containers():
            await box.runtime.stop_container(container.id, 0)
    await box.advance(100)
    assert worker.read == [(PodStage.ACTIVE, 0), (PodStage.ACTIVE, 1)]
    reclaimer = DiskReclaimer(box.runtime, None, [worker.extension], box.context.watchers.before_removal)
    for worker.frees, left in ((True, 2), (False, 1)):
        assert await reclaimer.reclaim(1, box.manager.pods())
        assert len(await box.runtime.list_containers()) == left
    box.manager.remove_all()
    await box.advance(5)
    assert worker.read[2:] == [(PodStage.ACTIVE, 2), (PodStage.DELETED, 3)]
    assert worker.stages == {PodStage.ACTIVE, PodStage.FINISHED}
    assert await box.runtime.list_containers() == []


async def test_a_worker_serves_the_paths_below_its_name(boxes):
    app = falcon.asgi.App()
    workers = [Worker(boxes()).extension, extension("node_workers/mute", SimpleNamespace())]
    app.add_route("/workers/{name}/{path:path}", WorkerRoutes(workers))
    async with falcon.testing.ASGIConductor(app) as client:
        response = await client.post("/workers/toy/a/b?x=1&x=2", body=b"0")
        assert (response.text, response.headers["A"]) == ("01", "POST")
        codes = [(await client.get(f"/workers/{path}")).status_code for path in ("toy/c", "toy/d", "mute/a")]
        assert codes == [404, 500, 404]
        assert (await client.post("/workers/toy/a/b", body=bytes(MAX_BODY_BYTES + 1))).status_code == 413


@pytest.mark.parametrize("polls", [False, True])
async def test_a_worker_gets_every_sample_unless_it_polls(boxes, polls):
    box = boxes()
    worker = Worker(box)
    if polls:
        worker.polls_sampled_usage = True
    assert box.context.watchers.needs_every_sample is not polls
