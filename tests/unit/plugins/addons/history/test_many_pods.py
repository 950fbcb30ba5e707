"""What reads all pods of a namespace leaves the event loop to other requests."""

from unittest.mock import AsyncMock, Mock

from tests.support.loop_work import Parsing, places_of_calls
from tests.support.waiting import most_per_iteration
from windlass.aio.fairness import SLICE_COST
from windlass_history.server import origins
from windlass_history.server.maintenance import Maintenance
from windlass_history.server.queries import PARSE_COST, Queries
from windlass_history.server.tables import Tables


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
