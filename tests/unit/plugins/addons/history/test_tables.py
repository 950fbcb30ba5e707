"""The records' budget, expiry and index."""

import shutil
import sqlite3
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from windlass import UnavailableError
from windlass.clock_record import RecordedClock
from windlass.testing.clock import FakeClock
from windlass_history.reports import as_csv
from windlass_history.server import queries
from windlass_history.server.database import Database
from windlass_history.server.maintenance import DAY, Maintenance
from windlass_history.server.recorder import _AfterCommit
from windlass_history.server.tables import MIN_BYTES, Entry, Kind, Tables

BUDGET = 3 << 20
NEWEST = float("inf"), 0


def record(namespace, number, time=None, padding=0, **labels):
    data = {"name": f"pod-{number}", "owners": [], "labels": labels, "crashed": False, "padding": "x" * padding}
    return Entry(Kind.POD, f"{namespace}-{number}", "", 1, namespace, number if time is None else time, data)


@pytest.fixture
def free_share(monkeypatch):
    disk = SimpleNamespace(total=1, free=1)
    monkeypatch.setattr(shutil, "disk_usage", lambda _path: disk)
    return disk


@pytest.fixture
def database(tmp_path, free_share):
    database = Database(tmp_path / "history/records.db", BUDGET)
    yield database
    database.close()


def disk_bytes(database):
    return sum(path.stat().st_size for path in database.path.parent.iterdir())


async def times(database, namespace="", terms=()):
    return [row.entry.time for row in await database.run(Tables.records, namespace, terms, 0, NEWEST)]


async def test_ten_times_the_budget_costs_only_the_noisy_namespace_its_oldest_records(database):
    await database.run(Tables.put, [record("quiet", number) for number in range(3)])
    for start in range(10, 3010, 30):
        await database.run(Tables.put, [record("noisy", start + number, padding=10_000) for number in range(30)])
        assert disk_bytes(database) <= BUDGET
    assert await times(database, "quiet") == [2, 1, 0]
    kept = await times(database, "noisy")
    assert len(kept) > 50
    assert kept == list(range(3009, 3009 - len(kept), -1))
    assert [(gap.namespace, gap.time) for gap in await database.run(Tables.of_kind, Kind.GAP)] == [
        ("noisy", kept[-1] - 1)
    ]
    assert await times(database, "noisy", ["pod/pod-10"]) == []


async def test_the_file_does_not_grow_on_a_nearly_full_disk(tmp_path, free_share):
    database, free_share.free = Database(tmp_path / "records.db", 100 * BUDGET), 0.1
    await database.run(Tables.put, [record("noisy", number, padding=100_000) for number in range(80)])
    database.close()
    assert MIN_BYTES / 3 < database.path.stat().st_size <= MIN_BYTES


@pytest.mark.parametrize("terms", [["pod/pod-1"], ["common=1", "app=web"]])
async def test_a_query_does_not_read_other_pods_records(database, terms):
    def steps(tables):
        counted = []
        tables._connection.set_progress_handler(lambda: counted.append(1), 10)
        assert len(tables.records("shop", terms, 0, NEWEST)) == 1
        tables._connection.set_progress_handler(None, 0)
        return len(counted)

    await database.run(Tables.put, [record("shop", 1, app="web", common="1")])
    await database.run(Tables.put, [record("shop", number, common="1") for number in range(2, 600)])
    before = await database.run(steps)
    await database.run(Tables.put, [record("shop", number, common="1") for number in range(600, 2400)])
    assert await database.run(steps) <= before + 2


async def test_old_records_expire_but_a_clock_that_jumps_ahead_removes_little(database):
    clock = FakeClock(datetime.fromtimestamp(10.1 * DAY, UTC))
    recorder = SimpleNamespace(database=database)
    server = SimpleNamespace(clock=clock, config={"max_record_days": 10}, reader=None, shared=lambda _build: recorder)
    await database.run(Tables.put, [record("shop", day, day * DAY) for day in range(4)])
    for _ in range(2):
        await Maintenance(server).sweep()
    assert await times(database) == [3 * DAY, 2 * DAY, DAY]
    server.clock = FakeClock(datetime.fromtimestamp(4000 * DAY, UTC))
    await Maintenance(server).sweep()
    assert await times(database) == [3 * DAY, 2 * DAY]


async def test_records_do_not_age_in_a_gap_of_the_clock(database, tmp_path):
    base = FakeClock(datetime.fromtimestamp(9 * DAY, UTC))
    recorder = SimpleNamespace(database=database)
    clock = RecordedClock(tmp_path, base)
    server = SimpleNamespace(clock=clock, config={"max_record_days": 10}, reader=None, shared=lambda _build: recorder)
    await database.run(Tables.put, [record("shop", 0, 0)])
    base.jump(15 * DAY)
    for expected in ([0], []):
        await Maintenance(server).sweep()
        assert await times(database) == expected
        base.move(2 * DAY)


async def test_a_newer_format_is_left_alone(database):
    await database.run(Tables.put, [record("shop", 1)])
    database.close()
    connection = sqlite3.connect(database.path)
    connection.execute("PRAGMA user_version = 2")
    connection.close()
    with pytest.raises(UnavailableError, match="has the format 2; upgrade Windlass"):
        await times(database)


def test_a_user_s_name_is_no_formula_in_csv():
    assert as_csv([["=1+1", "a,b", -1, None, 0.12345]]) == '\'=1+1,"a,b",-1,,0.123\n'


async def test_the_first_origin_with_a_key_stays_in_a_batch_of_any_size(database):
    origins = [Entry(Kind.ORIGIN, f"pod-{number % 300}", "", 0, "shop", number, {}) for number in range(700)]
    await database.run(Tables.add_origins, origins)
    assert sorted(await database.run(Tables.of_kind, Kind.ORIGIN)) == sorted(origins[:300])


async def test_the_origin_of_a_failed_write_is_not_recorded():
    recorded = []
    async with _AfterCommit(lambda: recorded.append("stored")):
        assert recorded == []
    with pytest.raises(UnavailableError):
        async with _AfterCommit(lambda: recorded.append("failed")):
            raise UnavailableError("the store is down")
    assert recorded == ["stored"]


async def test_a_page_takes_two_queries_and_has_only_each_pods_own_measurement(database):
    entries = []
    for number in range(100):
        pod = record("shop", number)
        pod.data.update(uid=pod.uid, namespace="shop", namespaceUid="", node="own", created=0, started=1, finished=2)
        entries.append(pod)
        for node, seconds in (("other", -1), ("own", number)):
            entries.append(Entry(Kind.MEASUREMENT, pod.uid, node, 1, "shop", number, {"cpuSeconds": seconds}))
    await database.run(Tables.put, entries)
    statements = []
    database._connected().set_trace_callback(statements.append)
    page, _ = await database.run(queries._page, queries.Selection(), NEWEST)
    assert [found["cpuSeconds"] for found in reversed(page)] == list(range(100))
    assert sum(statement.startswith("SELECT") for statement in statements) == 2
