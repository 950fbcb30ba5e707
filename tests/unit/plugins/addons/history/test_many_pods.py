"""What handles all pods of a namespace or a node leaves the event loop to other requests."""

import asyncio
from unittest.mock import AsyncMock, Mock

from tests.support.loop_work import Parsing, places_of_calls
from tests.support.waiting import most_per_iteration
from windlass.aio.fairness import SLICE_COST
from windlass_history.node.collector import Collector
from windlass_history.server import nodes, origins
from windlass_history.server.maintenance import Maintenance
from windlass_history.server.queries import Queries
from windlass_history.server.records import PARSE_COST
from windlass_history.server.tables import Tables
from windlass_hostlib.workers import PodContainers, PodStage


def server_with_empty_history():
    server = Mock()
    server.reader.get.return_value = None
    server.shared().database.run = AsyncMock(side_effect=lambda read, *_: [] if read is Tables.of_kind else None)
    return server


async def test_a_search_by_uid_parses_few_pods_in_one_step():
    server = server_with_empty_history()
    parsed = []
    server.reader.list.return_value = Parsing([{"metadata": {"uid": "other"}}] * 500, parsed)
    assert await most_per_iteration(Queries(server).find("wanted", "shop", ""), parsed) == SLICE_COST // PARSE_COST


async def test_unused_origins_are_found_in_a_thread(monkeypatch):
    places = places_of_calls(monkeypatch, origins, "unused")
    await Maintenance(server_with_empty_history()).sweep()
    assert places == ["thread"]


async def test_a_report_parses_few_of_the_nodes_pods_in_one_step():
    server = server_with_empty_history()
    parsed = []
    server.reader.list.return_value = Parsing([{"metadata": {"uid": "web", "namespace": "shop"}}] * 500, parsed)
    reporting = nodes.accept_report(server, "node1", {"pods": [{"uid": "web"}]})
    assert await most_per_iteration(reporting, parsed) == SLICE_COST // PARSE_COST
    assert {"web": "shop"} in server.shared().database.run.call_args.args


async def test_the_collector_yields_after_each_pod_of_a_burst():
    collector = Collector(Mock(), Mock())
    for number in range(50):
        collector.note(PodContainers(str(number), "shop", PodStage.ACTIVE, ()))
    following = asyncio.create_task(collector._follow_changes())
    await asyncio.sleep(0)
    following.cancel()
    assert collector._changed.qsize() == 49
