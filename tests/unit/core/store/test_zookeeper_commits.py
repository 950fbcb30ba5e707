"""Commits against a fake ZooKeeper: conflicts between processes, guards, large values and lost replies."""

import asyncio

import pytest
from kazoo.exceptions import ConnectionLoss, NoAuthError

from tests.support.fake_zookeeper import PATHS, SEGMENT_ENTRIES, Tree, committer
from windlass.errors import (
    GuardError,
    KeyExistsError,
    RevisionMismatchError,
    StoreUnavailableError,
    TooLargeError,
    UnknownOutcomeError,
)
from windlass.store.interface import ChangeType, Guard
from windlass.store.zookeeper.layout import INLINE_BYTES, VALUE_BYTES, decode_object
from windlass.store.zookeeper.reply import Reply

KEY, LEASE = "a/b/key", "a/b/lease"
LARGE = b"x" * (INLINE_BYTES + 1)


@pytest.fixture
def tree():
    return Tree()


def blobs(tree):
    return [node.data for path, node in tree.nodes.items() if path.startswith(PATHS.blob(""))]


async def test_entries_describe_the_life_of_a_key(tree):
    entries = []
    ours = committer(tree, on_commit=lambda _segment, _sequence, entry, _revision: entries.append(entry))
    created = await ours.create(KEY, b"1", None)
    assert decode_object(tree.nodes[PATHS.object(KEY)].data).create_revision == 0
    updated = await ours.update(KEY, b"2", created, None)
    await ours.delete(KEY, updated, None)
    await ours.create(KEY, b"3", None)
    assert [(entry.type, entry.value, entry.create_revision, entry.version) for entry in entries] == [
        (ChangeType.PUT, b"1", 0, 0),
        (ChangeType.PUT, b"2", created, 1),
        (ChangeType.DELETE, b"2", created, 2),
        (ChangeType.PUT, b"3", 0, 3),
    ]


async def test_a_write_at_a_remembered_revision_loses_to_another_process(tree):
    ours, theirs = committer(tree), committer(tree)
    created = await ours.create(KEY, b"1", None)
    updated = await theirs.update(KEY, b"2", created, None)
    with pytest.raises(RevisionMismatchError, match=f"at revision {updated}, not {created}"):
        await ours.update(KEY, b"3", created, None)
    with pytest.raises(KeyExistsError):
        await ours.create(KEY, b"3", None)
    assert tree.entries() == {KEY: updated}


async def test_a_deleted_or_missing_key_has_no_revision(tree):
    ours = committer(tree)
    deleted = await ours.delete(KEY, await ours.create(KEY, b"1", None), None)
    for key in (KEY, "a/b/missing"):
        with pytest.raises(RevisionMismatchError, match="at revision None"):
            await ours.update(key, b"2", deleted, None)
        with pytest.raises(GuardError):
            await ours.create("a/b/other", b"1", Guard(key, deleted))


async def test_one_of_two_concurrent_deletions_succeeds(tree):
    created = await committer(tree).create(KEY, b"1", None)
    deletions = (committer(tree).delete(KEY, created, None) for _ in range(2))
    assert [type(one) for one in await asyncio.gather(*deletions, return_exceptions=True)] == [
        int,
        RevisionMismatchError,
    ]


async def test_a_guard_fails_after_another_process_takes_the_lease(tree):
    ours = committer(tree)
    guard = Guard(LEASE, await ours.create(LEASE, b"ours", None))
    created = await ours.create(KEY, b"1", guard)
    await committer(tree).update(LEASE, b"theirs", guard.revision, None)
    with pytest.raises(GuardError):
        await ours.update(KEY, LARGE, created, guard)
    assert (tree.entries()[KEY], blobs(tree)) == (created, [])
    assert PATHS.segment(1) not in tree.nodes, "the failed check is not mistaken for a sealed segment"


async def test_a_guarded_write_moves_on_from_a_sealed_segment(tree):
    ours, rolls = committer(tree), []
    theirs = committer(tree, on_roll=lambda: rolls.append(len(tree.entries())))
    guard = Guard(LEASE, await ours.create(LEASE, b"ours", None))
    for number in range(SEGMENT_ENTRIES):
        await theirs.create(f"a/b/{number}", b"1", None)
    assert rolls == [SEGMENT_ENTRIES]
    assert await ours.create(KEY, LARGE, guard) == tree.entries()[KEY]
    assert blobs(tree) == [LARGE], "the blob of the rejected attempt is deleted"


async def test_the_size_of_a_value_decides_where_it_is_stored(tree):
    ours = committer(tree)
    await ours.create("a/b/inline", b"x" * INLINE_BYTES, None)
    await ours.create("a/b/largest", b"x" * VALUE_BYTES, None)
    with pytest.raises(TooLargeError):
        await ours.create(KEY, b"x" * (VALUE_BYTES + 1), None)
    assert [len(blob) for blob in blobs(tree)] == [VALUE_BYTES]


async def test_a_commit_whose_reply_is_lost_is_applied_once(tree):
    ours, send = committer(tree), tree.send
    created = await ours.create(KEY, b"1", None)

    async def lose_reply(request):
        tree.send = send
        await send(request)
        return Reply(None, 0, ConnectionLoss())

    tree.send = lose_reply
    assert await ours.update(KEY, b"2", created, None) == tree.entries()[KEY]
    assert tree.nodes[PATHS.object(KEY)].version == 1


@pytest.mark.parametrize(
    ("value", "error"), [(b"1", UnknownOutcomeError), (LARGE, StoreUnavailableError)], ids=["sent", "unsent"]
)
async def test_a_timeout_reports_whether_the_commit_was_sent(tree, value, error):
    """A large value times out earlier, while its blob is being written."""
    tree.send = lambda _request: asyncio.get_running_loop().create_future()
    with pytest.raises(error, match="did not respond") as raised:
        await committer(tree, timeout_seconds=0).create(KEY, value, None)
    assert raised.type is error


async def test_an_unexpected_rejection_is_not_retried(tree):
    async def reject(request):
        return Reply([NoAuthError()] * len(request.operations), 0, None)

    tree.send = reject
    with pytest.raises(StoreUnavailableError, match="rejected the commit: NoAuthError"):
        await committer(tree).create(KEY, b"1", None)
