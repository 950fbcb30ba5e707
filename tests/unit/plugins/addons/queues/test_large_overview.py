"""The overview of a large cluster is computed in slices."""

from unittest.mock import AsyncMock, Mock

from tests.support.loop_work import Parsing
from tests.support.queues import job
from tests.support.waiting import most_per_iteration
from windlass.aio.fairness import SLICE_COST
from windlass_queues.overview import OBJECT_COST, overview


async def test_few_objects_are_parsed_in_one_step():
    waiting = job("train", "gpu") | {"status": {"conditions": [{"type": "Admitted", "status": "False"}]}}
    pod = {"metadata": {"name": "train"}, "spec": waiting["spec"]["template"]["spec"], "status": {}}
    status = {"allocatable": {"cpu": "1000"}, "conditions": [{"type": "Ready", "status": "True"}]}
    objects = {
        "jobs.batch": [waiting] * 200,
        "pods": [pod] * 200,
        "nodes": [{"metadata": {"name": "a"}, "status": status}],
    }
    parsed = []
    server = Mock(client=Mock(list=AsyncMock(return_value={"items": []})))
    server.reader.get = lambda *_: None
    server.reader.list = lambda resource, *_: Parsing(objects[resource], parsed)
    found = {}

    async def request():
        found.update(await overview(server, Mock(get_param=lambda _name: None)))

    assert await most_per_iteration(request(), parsed) <= 3 * SLICE_COST // OBJECT_COST
    assert len(found["waiting"]) == 200
    assert found["nodes"][0]["free"] == {"cpu": "200"}
