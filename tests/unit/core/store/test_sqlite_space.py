"""The size of the SQLite store's files and memory, and the order in which a full disk rejects writes."""

import os
import sqlite3
from contextlib import closing

import orjson
import pytest

from windlass.errors import CompactedError, KeyExistsError, StoreFullError, StoreUnavailableError
from windlass.store import memory
from windlass.store.encryption import Cipher
from windlass.store.interface import Change
from windlass.store.sqlite import SqliteStore, compaction, database, reserve, shrinking, writer
from windlass.store.sqlite import store as sqlite_store
from windlass.store.sqlite.file import move_aside, open_database
from windlass.store.sqlite.group import Operation
from windlass.store.urgency import Urgency, urgency_of

KB = 1024
POD = "core/pods/default/web"


def pod(padding=0, **parts):
    return orjson.dumps({"metadata": {"name": "web"}, "spec": {"a": "x" * padding}, **parts})


TERMINATING = {"deletionTimestamp": "2027-01-01T00:00:00Z"}


@pytest.mark.parametrize(
    ("key", "old", "new", "urgency"),
    [
        (POD, None, pod(), Urgency.NEW_DATA),
        (POD, pod(), pod(5000), Urgency.NEW_DATA),
        (POD, pod(), pod(5000, status={"a": 1}), Urgency.NEW_DATA),
        (POD, pod(), pod(5000, metadata=TERMINATING), Urgency.NEW_DATA),
        (POD, pod(), pod(10), Urgency.SMALL_CHANGE),
        (POD, b"[", b"[1]", Urgency.SMALL_CHANGE),
        (POD, pod(), pod(status={"a": "x" * 5000}), Urgency.SMALL_CHANGE),
        (POD, pod(), pod(status={"a": "x" * 4000}), Urgency.STATUS),
        ("coordination.k8s.io/leases/kube-system/new", None, pod(), Urgency.STATUS),
        ("coordination.k8s.io/leases/kube-system/new", None, pod(5000), Urgency.NEW_DATA),
        ("windlass.dev/revokednodes/_/node1", None, pod(), Urgency.STATUS),
        (POD, pod(), pod(metadata=TERMINATING), Urgency.RELEASE),
        (POD, pod(10), pod(10), Urgency.RELEASE),
        (POD, pod(), None, Urgency.RELEASE),
    ],
    ids=lambda value: str(value)[:20],
)
def test_urgency(key, old, new, urgency):
    assert urgency_of(key, old, new) is urgency


@pytest.fixture
def path(tmp_path):
    return tmp_path / "state.db"


@pytest.fixture
def writing(path, monkeypatch):
    """A writer whose reserve is complete, with all sizes divided by 32."""
    monkeypatch.setattr(reserve, "ROW_BYTES", reserve.ROW_BYTES // 32)
    monkeypatch.setattr(reserve, "FLOOR_BYTES", {key: value // 32 for key, value in reserve.FLOOR_BYTES.items()})
    monkeypatch.setattr(writer, "KEEP_BYTES_WHEN_FULL", writer.KEEP_BYTES_WHEN_FULL // 32)
    reader = open_database(path, verify=False)
    descriptor = reserve.open_for_allocation(path)
    opened = writer.Writer(path, Cipher(""), shared=False, descriptor=descriptor)
    maintain(opened)
    yield opened
    opened.close()
    reader.close()
    os.close(descriptor)


def maintain(writing):
    while writing.maintain():
        pass


def query(path, statement):
    with closing(sqlite3.connect(path)) as connection:
        return connection.execute(statement).fetchone()[0]


def grow_until_rejected(writing, change, value_of):
    """Return the last change, and how many were accepted."""
    for count in range(1000):
        (outcome,) = writing.run([Operation(change.key, value_of(count + 1), change.revision)])
        if not isinstance(outcome, Change):
            assert isinstance(outcome, StoreFullError)
            return change, count
        change = outcome
    raise AssertionError("the reserve has no end")


def test_each_kind_of_write_leaves_space_for_the_more_urgent_ones(writing, path, monkeypatch):
    first, second, large = writing.run([Operation("a", pod()), Operation("b", pod()), Operation("c", pod(40 * KB))])
    with monkeypatch.context() as full_disk:
        full_disk.setattr(reserve, "allocate", lambda *_: False)
        maintain(writing)
        pages = query(path, "PRAGMA page_count")
        outcomes = writing.run([Operation(f"new-{number}", pod(5 * KB)) for number in range(40)])
        assert (type(outcomes[10]), type(outcomes[-1])) == (Change, StoreFullError)
        assert isinstance(writing.run([Operation("a", pod())])[0], KeyExistsError)
        assert isinstance(writing.run([Operation("too large", pod(500 * KB))])[0], StoreFullError)
        first, count = grow_until_rejected(writing, first, lambda number: pod(number * KB))
        assert count > 5
        second, count = grow_until_rejected(writing, second, lambda number: pod(status={"a": "x" * number * KB}))
        assert count > 5
        (marked,) = writing.run([Operation("c", pod(40 * KB, metadata=TERMINATING), large.revision)])
        assert isinstance(writing.run([Operation("c", None, marked.revision)])[0], Change)
        assert (query(path, "PRAGMA page_count"), writing.failure, writing.is_disk_full) == (pages, None, True)
    assert isinstance(writing.run([Operation("too large", pod(500 * KB))])[0], Change)
    assert (query(path, "SELECT count(*) FROM reserve"), writing.is_disk_full) == (reserve.ROWS, False)


def test_a_rewritten_object_does_not_grow_the_file(writing, path, monkeypatch):
    monkeypatch.setattr(compaction, "KEEP_BYTES", 200 * KB)
    monkeypatch.setattr(compaction, "COMPACT_EVERY_BYTES", 100 * KB)
    revision = 0
    for _ in range(100):
        revision = writing.run([Operation(POD, bytes(30 * KB), revision)])[0].revision
        writing.checkpoint_if_due()
    assert path.stat().st_size < 900 * KB
    assert query(path, "SELECT count(*) FROM changes") >= 6


def test_a_large_database_keeps_more_history(writing, path, monkeypatch):
    monkeypatch.setattr(compaction, "KEEP_BYTES", 1)
    monkeypatch.setattr(compaction, "COMPACT_EVERY_BYTES", 30 * KB)
    for number in range(40):
        writing.run([Operation(str(number), bytes(30 * KB))])
    assert 20 <= query(path, "SELECT count(*) FROM changes") < 30


@pytest.mark.parametrize(
    ("limits", "shrinks"), [({}, True), ({"MAX_USED_BYTES": 1}, False), ({"COPIES": 1 << 50}, False)]
)
def test_a_file_that_an_earlier_release_has_bloated_shrinks(path, monkeypatch, request, limits, shrinks):
    for name, value in {"MIN_UNUSED_BYTES": 100 * KB, **limits}.items():
        monkeypatch.setattr(shrinking, name, value)
    monkeypatch.setattr(compaction, "KEEP_BYTES", 100 * KB)
    with closing(open_database(path, verify=False)) as connection:
        connection.execute("INSERT INTO objects VALUES ('a', 100, 1, x'7b7d')")
        rows = [(bytes(30 * KB),)] * 100
        connection.executemany("INSERT INTO changes VALUES (NULL, 'PUT', 'a', ?, 1)", rows)
    writing = request.getfixturevalue("writing")
    assert (path.stat().st_size < 600 * KB) is shrinks
    assert query(path, "SELECT revision FROM compaction") == 97
    assert query(path, "SELECT count(*) FROM reserve") == reserve.ROWS
    assert writing.run([Operation("a", b"[]", 100)])[0].revision == 101


def keep_files(path, value):
    """Open the database as the API server does, write, and return the inode of its log."""
    with closing(open_database(path, verify=True)):
        descriptor = reserve.open_for_allocation(path)
        with closing(writer.Writer(path, Cipher(""), shared=False, descriptor=descriptor)) as opened:
            opened.maintain()
            opened.run([Operation(value, b"{}")])
        inode = path.with_name("state.db-wal").stat().st_ino
    os.close(descriptor)
    return inode


@pytest.mark.parametrize("is_nearly_full", [False, True])
def test_the_kept_log_is_reused_but_never_replayed(path, monkeypatch, is_nearly_full):
    monkeypatch.setattr("windlass.store.sqlite.spare_files.NEARLY_FULL_BYTES", is_nearly_full << 62)
    monkeypatch.setattr(reserve, "ROWS", 0)
    inode = keep_files(path, "first")
    with closing(sqlite3.connect(path, isolation_level=None)) as other:  # an earlier release, or the sqlite3 command
        other.execute("UPDATE objects SET key = 'renamed'")
    assert keep_files(path, "second") == inode
    assert query(path, "SELECT group_concat(key) FROM objects") == "renamed,second"


def test_opening_a_database_in_use_leaves_its_log_alone(writing, path, monkeypatch):
    monkeypatch.setattr("windlass.store.sqlite.spare_files.NEARLY_FULL_BYTES", 1 << 62)
    writing.run([Operation("a", b"{}")])
    before = path.with_name("state.db-wal").read_bytes()
    with closing(open_database(path, verify=True)) as connection:
        assert database.read_one(connection, "a")
    assert path.with_name("state.db-wal").read_bytes() == before


def test_a_database_is_not_opened_with_a_sparse_index(path, monkeypatch):
    """Mapping it would kill the process."""
    monkeypatch.setattr("windlass.store.sqlite.spare_files.NEARLY_FULL_BYTES", 1 << 62)
    monkeypatch.setattr(os, "pwrite", lambda *_: KB)
    with pytest.raises(StoreUnavailableError, match="No space left"):
        open_database(path, verify=False)


def test_a_failure_for_another_reason_than_space_is_not_retried(writing, path):
    with closing(sqlite3.connect(path)) as connection:
        connection.execute(
            "CREATE TRIGGER fail BEFORE INSERT ON objects WHEN new.key = 'bad' BEGIN SELECT RAISE(ABORT, 'failed'); END"
        )
    outcomes = writing.run([Operation("good", b"{}"), Operation("bad", b"{}")])
    assert outcomes == [writing.failure] * 2
    assert query(path, "SELECT count(*) FROM objects") == 0


def test_a_replaced_database_leaves_no_old_log(path):
    keep_files(path, "first")
    move_aside(path, "old")
    assert not path.with_name(".state.db.reserve").exists()


@pytest.fixture
async def opened(path):
    stores = []

    async def open_store(**options):
        stores.append(SqliteStore(path, **options))
        await stores[-1].start()
        return stores[-1]

    yield open_store
    for store in stores:
        await store.close()


async def test_a_watch_behind_the_memory_reads_the_file_in_parts(opened, monkeypatch):
    monkeypatch.setattr(sqlite_store, "RECENT_BYTES", 250)
    monkeypatch.setattr(sqlite_store, "READ_BYTES", 250)
    store = await opened()
    revisions = [await store.create(str(number), bytes(100)) for number in range(10)]
    assert store._recent.start == revisions[-3]
    assert len((await store._read_changes(0))[0]) == 3
    watch = store.watch(0)
    assert [(await anext(watch)).revision for _ in revisions] == revisions


async def test_a_worker_that_has_missed_compacted_changes_does_not_skip_them(opened, monkeypatch):
    monkeypatch.setattr(sqlite_store, "READ_BYTES", 1)
    ours = await opened(shared=True)
    ours._poller.cancel()
    theirs = await opened(shared=True)
    revisions = [await theirs.create(str(number), b"{}") for number in range(6)]
    await theirs.compact(3)
    assert await ours.barrier() == revisions[-1]
    with pytest.raises(CompactedError):
        await anext(ours.watch(0))
    assert (await anext(ours.watch(revisions[2]))).revision == revisions[3]


async def test_a_page_is_limited_in_bytes(opened, monkeypatch):
    monkeypatch.setattr("windlass.store.pages.PAGE_BYTES", 200)
    store = await opened()
    for key in "abcd":
        await store.create(key, bytes(100))
    pages = [await store.list("", limit=10), await store.list("", limit=10, after="b"), await store.list("")]
    assert [(len(page.items), page.more) for page in pages] == [(2, True), (2, False), (4, False)]


async def test_the_memory_stores_history_is_limited_in_bytes(monkeypatch):
    monkeypatch.setattr(memory, "HISTORY_BYTES", 200)
    store = memory.MemoryStore()
    for key in "abcd":
        await store.create(key, bytes(100))
    with pytest.raises(CompactedError):
        await anext(store.watch(1))
    assert (await anext(store.watch(2))).key == "c"
