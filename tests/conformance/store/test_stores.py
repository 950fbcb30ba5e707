"""The built-in stores under the conformance suite, which proves C088 and C092."""

import itertools

import pytest

from tests.support.suites import without
from windlass.store.interface import value_limit
from windlass.store.memory import MemoryStore
from windlass.store.sqlite import SqliteStore
from windlass.store.zookeeper import ZooKeeperStore
from windlass.store.zookeeper.settings import ZooKeeperSettings
from windlass.testing.conformance.store import StoreConformance
from windlass.testing.zookeeper import Ensemble

roots = itertools.count()
SMALL_SEGMENTS = ZooKeeperSettings(session_timeout_seconds=20, segment_entries=16)


@pytest.fixture(scope="session")
def single_server(tmp_path_factory):
    ensemble = Ensemble(tmp_path_factory.mktemp("zk"), 1)
    ensemble.start()
    yield ensemble
    ensemble.stop()


class BuiltIn(StoreConformance):
    async def test_a_megabyte_fits(self, store):
        assert value_limit(store) > 1_010_000


@without(
    "test_others_that_open_it_later_agree",
    "test_own_and_foreign_commits_interleave_in_order",
    "test_two_watches_agree",
    "test_barrier_covers_other_processes",
    "test_a_watch_is_told_of_another_process",
    "test_history_outlives_the_process",
    "test_another_process_recreates_behind_our_back",
    "test_concurrent_creators_of_one_name",
    "test_increments_by_two_processes_lose_nothing",
)
class TestMemory(BuiltIn):
    is_shared = is_persistent = False

    @pytest.fixture
    def build(self):
        return MemoryStore


class TestSqlite(BuiltIn):
    @pytest.fixture
    def build(self, tmp_path):
        return lambda: SqliteStore(tmp_path / "state.db", shared=True)


@pytest.mark.zookeeper
class TestZooKeeper(BuiltIn):
    @pytest.fixture
    def build(self, single_server):
        hosts = f"{single_server.hosts}/t{next(roots)}"
        return lambda: ZooKeeperStore(hosts, "tester:secret", settings=SMALL_SEGMENTS)
