"""How many bytes a commit writes, and the conversion of files with the larger pages of earlier releases."""

import asyncio
import shutil
import sqlite3
from contextlib import closing

import pytest

from tests.support import stored
from windlass import StoreContext
from windlass.store.plugin import register_stores
from windlass.store.sqlite import database, layout
from windlass.store.sqlite.file import open_database

FRAME_HEADER_BYTES = 24
EARLIER_PAGE_BYTES = 16384
LEASE = "coordination.k8s.io/leases/kube-node-lease/added"
CONTENTS = (
    "SELECT key, value, revision, create_revision FROM objects ORDER BY key",
    "SELECT * FROM changes",
    "SELECT * FROM compaction",
    "SELECT * FROM sqlite_sequence",
    "PRAGMA user_version",
    "PRAGMA integrity_check",
)


def query(path, statement):
    with closing(sqlite3.connect(path)) as connection:
        return connection.execute(statement).fetchall()


def contents(path):
    return [query(path, statement) for statement in CONTENTS]


def page_bytes(path):
    return query(path, "PRAGMA page_size")[0][0]


def convert(path):
    with closing(open_database(path, verify=True, convert=True)) as connection:
        assert connection.execute("PRAGMA journal_mode").fetchone() == ("wal",)


async def started_store(directory, workers=1):
    (registration,) = (found for found in register_stores() if found.name == "sqlite")
    store = registration.build(StoreContext.of({"data_dir": directory, "workers": workers}))
    await store.start()
    return store


@pytest.fixture(params=[stored.RELEASE, stored.LATER_RELEASE], ids=lambda release: release.name)
def earlier(request, tmp_path):
    stored.unpack(request.param / "state.db.gz", tmp_path / "state.db")
    return tmp_path / "state.db"


async def test_a_renewal_writes_four_small_pages_on_average(earlier):
    """The object, its change and the revision, and the growth of the table of changes."""
    log, store = earlier.with_name("state.db-wal"), await started_store(earlier.parent)
    revision = await store.create(LEASE, bytes(700))
    before = log.stat().st_size
    for number in range(100):
        revision = await store.update(LEASE, b"%700d" % number, revision=revision)
    written = log.stat().st_size - before
    await store.close()
    assert written / 100 <= 4.1 * (2048 + FRAME_HEADER_BYTES)


async def test_compaction_does_not_write_the_pages_that_it_frees(tmp_path):
    log, store = tmp_path / "state.db-wal", await started_store(tmp_path)
    await asyncio.gather(*(store.create(f"key-{number}", bytes(3000)) for number in range(100)))
    before = log.stat().st_size
    await store.compact(0)
    written = log.stat().st_size - before
    await store.close()
    assert written < 100 * 3000 / 10


def test_the_conversion_keeps_everything_and_runs_once(earlier):
    before = contents(earlier)
    convert(earlier)
    assert (page_bytes(earlier), contents(earlier)) == (database.PAGE_BYTES, before)
    assert query(earlier, "SELECT count(rowid) FROM objects") == [(len(before[0]),)]
    converted = earlier.read_bytes()
    convert(earlier)
    assert earlier.read_bytes() == converted


def test_a_crash_at_any_step_of_the_conversion_loses_nothing(earlier):
    """A copy of the files is what a killed process leaves. The tiny cache makes SQLite write before it commits."""
    before, crashes = contents(earlier), []

    def crash(_statement):
        directory = earlier.parent / f"crash-{len(crashes)}"
        directory.mkdir()
        for part in earlier.parent.glob("state.db*"):
            shutil.copy(part, directory)
        crashes.append(directory / "state.db")

    with closing(database.connect(earlier)) as connection:
        connection.execute("PRAGMA cache_size = 2")
        connection.set_trace_callback(crash)
        layout.convert_layout(connection, earlier)
    assert any(path.with_name("state.db-journal").exists() for path in crashes)
    for path in crashes:
        convert(path)
        assert (page_bytes(path), contents(path)) == (database.PAGE_BYTES, before)


def test_a_failed_conversion_is_rolled_back(earlier):
    query(earlier, "CREATE TABLE previous (taken)")
    before = contents(earlier)
    convert(earlier)
    assert (page_bytes(earlier), contents(earlier)) == (EARLIER_PAGE_BYTES, before)


def test_a_file_that_is_open_elsewhere_keeps_its_layout(earlier, monkeypatch):
    monkeypatch.setattr(database, "BUSY_TIMEOUT_MS", 0)
    with closing(open_database(earlier, verify=False)):
        convert(earlier)
    assert page_bytes(earlier) == EARLIER_PAGE_BYTES


@pytest.mark.parametrize(("limit", "value"), [("MAX_BYTES", 1), ("MIN_FREE_BYTES", 1 << 62)])
def test_a_large_file_or_one_on_a_full_disk_keeps_its_layout(earlier, monkeypatch, limit, value):
    monkeypatch.setattr(layout, limit, value)
    convert(earlier)
    assert page_bytes(earlier) == EARLIER_PAGE_BYTES


async def test_workers_and_commands_do_not_convert(earlier):
    store = await started_store(earlier.parent, workers=2)
    await store.close()
    assert page_bytes(earlier) == EARLIER_PAGE_BYTES
