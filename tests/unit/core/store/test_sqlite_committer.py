"""Group commit: what a failed transaction or a cancelled caller does to the other commits."""

import asyncio

import pytest

from windlass.errors import KeyExistsError, StoreUnavailableError
from windlass.store.encryption import Cipher
from windlass.store.sqlite import committer as committing
from windlass.store.sqlite import compaction, database, writer
from windlass.store.sqlite.file import open_database
from windlass.store.sqlite.group import Operation, Probe


@pytest.fixture
def connection(tmp_path):
    opened = open_database(tmp_path / "state.db", verify=False)
    yield opened
    opened.close()


@pytest.fixture
def published():
    return []


@pytest.fixture
async def committer(connection, tmp_path, published):
    started = committing.Committer(writer.Writer(tmp_path / "state.db", Cipher(""), shared=False), published.extend)
    yield started
    await started.close()


async def test_a_failed_transaction_is_rolled_back(committer, connection, published):
    """The trigger fails the second statement of the transaction, after its change was logged."""
    connection.execute(
        "CREATE TRIGGER fail BEFORE INSERT ON objects WHEN new.key = 'bad' BEGIN SELECT RAISE(ABORT, 'failed'); END"
    )
    with pytest.raises(StoreUnavailableError) as raised:
        await committer.commit(Operation("bad", b"1"))
    assert committer.writer.failure is raised.value
    assert await committer.commit(Operation("good", b"1")) == 1
    assert [change.key for change in published] == ["good"]
    assert database.read_history(connection, 0, 10, 1 << 30)[0] == published


async def test_a_cancelled_caller_does_not_affect_its_group(committer, published):
    operations = Operation("a", b"1"), Operation("a", b"2"), Operation("b", b"3"), Probe()
    cancelled, *others = map(committer.commit, operations)
    cancelled.cancel()
    rejected, *revisions = await asyncio.gather(*others, return_exceptions=True)
    assert (type(rejected), revisions) == (KeyExistsError, [2, 0])
    assert [change.key for change in published] == ["a", "b"]


async def test_closing_finishes_the_queued_commits(committer):
    queued = committer.commit(Operation("a", b"1"))
    await committer.close()
    assert queued.result() == 1


@pytest.mark.parametrize(
    ("limits", "compacted"),
    [
        ({}, [0, 0, 0, 0]),
        ({"COMPACT_EVERY": 2, "KEEP_CHANGES": 1}, [0, 1, 1, 3]),
        ({"KEEP_SECONDS": 0}, [0, 1, 2, 3]),
        ({"COMPACT_EVERY_BYTES": 2 * writer.MIN_CHANGE_BYTES, "KEEP_BYTES": 2, "KEEP_SHARE": 0}, [0, 0, 0, 2]),
    ],
)
async def test_history_is_compacted_by_count_age_and_size(committer, connection, monkeypatch, limits, compacted):
    for name, value in limits.items():
        monkeypatch.setattr(compaction, name, value)
    for number, revision in enumerate(compacted):
        await committer.commit(Operation(str(number), b"1"))
        assert database.compacted_revision(connection) == revision


async def test_a_commit_beyond_the_queue_waits_and_can_be_cancelled(committer, published, monkeypatch):
    monkeypatch.setattr(committing, "QUEUE_BYTES", 2)
    commits = [asyncio.ensure_future(committer.commit(Operation(key, b"12"))) for key in "abcd"]
    asyncio.get_running_loop().call_soon(commits[1].cancel)
    await asyncio.wait(commits)
    assert [change.key for change in published] == ["a", "c", "d"]


async def test_closing_rejects_the_commits_beyond_the_queue(committer, monkeypatch):
    monkeypatch.setattr(committing, "QUEUE_BYTES", 2)
    queued = committer.commit(Operation("a", b"12"))
    waiting = asyncio.ensure_future(committer.commit(Operation("b", b"12")))
    await committer.close()
    assert queued.result() == 1
    with pytest.raises(StoreUnavailableError, match="not open"):
        await waiting
