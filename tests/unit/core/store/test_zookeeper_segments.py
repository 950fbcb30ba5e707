"""Commits at the end of a log segment: the next one is there for who sealed the last, unless the connection went."""

import asyncio

import pytest

from tests.support.fake_zookeeper import PATHS, SEGMENT_ENTRIES, Tree, committer
from windlass.errors import StoreUnavailableError
from windlass.store.zookeeper.changelog import OPEN, SEALED, ChangeLog


@pytest.fixture
async def tree():
    return Tree()


async def write(committer, name, count, done):
    for number in range(count):
        key = f"a/b/{name}/{number}"
        done[key] = await committer.create(key, b"{}", None)


async def test_no_commit_is_rejected_where_a_segment_ends(tree):
    """Who seals is ahead of the answer: of 64 commits in flight all would have to be sent again."""
    ours, done = committer(tree), {}
    async with asyncio.TaskGroup() as group:
        for name in range(8):
            group.create_task(write(ours, name, 20, done))
    assert tree.entries() == done
    assert len(tree.segments()) > 4
    assert set(tree.segments()[:-1]) == {SEALED}
    assert (tree.refused, tree.listed) == (0, 0)


async def test_a_segment_sealed_by_another_process_is_skipped_without_a_read(tree):
    ours, theirs, done = committer(tree), committer(tree), {}
    await write(theirs, "theirs", SEGMENT_ENTRIES + 1, done)
    await write(ours, "ours", 1, done)
    assert tree.entries() == done
    assert (tree.refused, tree.listed) == (1, 0)


@pytest.mark.parametrize("cut_after", range(SEGMENT_ENTRIES - 4, SEGMENT_ENTRIES + 12))
async def test_a_connection_cut_around_the_end_of_a_segment(tree, cut_after):
    """The seal may be lost, and with it commits to a segment that never began. Each happens once, and says when."""
    ours, done = committer(tree), {}
    send = tree.send

    def cutting(request):
        nonlocal cut_after
        cut_after -= 1
        tree.is_cut = tree.is_cut or cut_after == 0
        return send(request)

    tree.send = cutting
    async with asyncio.TaskGroup() as group:
        for name in range(4):
            group.create_task(write(ours, name, 10, done))
    assert tree.entries() == done
    assert len(done) == 40


async def test_a_barrier_begins_the_segment_that_a_lost_seal_did_not(tree):
    change_log = ChangeLog(tree, PATHS)
    tree.is_cut = True
    with pytest.raises(StoreUnavailableError):
        await change_log.seal(0)
    assert (change_log.current, change_log.begun) == (1, 0)
    tree.is_cut = False
    assert await change_log.barrier() == tree.zxid
    assert tree.segments() == [SEALED, OPEN]
