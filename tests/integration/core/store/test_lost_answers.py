"""The connection is cut right after a request was forwarded."""

import asyncio

import pytest

from windlass.errors import StoreUnavailableError
from windlass.store.interface import Change
from windlass.store.zookeeper.reply import ReplyLostError

pytestmark = [pytest.mark.zookeeper, pytest.mark.xdist_group("zookeeper-ensemble")]
PADDED = b'{"pad":"' + b"x" * 300 + b'"}'


async def test_a_lost_reply_yields_one_object_and_the_true_outcome(opened, proxy):
    """Exactly one object, the caller gets its revision, never a conflict with itself."""
    store, witness = await opened(proxy.host), await opened()
    for number in range(5):
        key = f"a/b/c/{number}"
        proxy.arm()
        created = await store.create(key, PADDED)
        assert (await witness.get(key)).revision == created
        proxy.arm()
        updated = await store.update(key, PADDED + b" ", revision=created)
        stored = await witness.get(key)
        assert (stored.revision, stored.value) == (updated, PADDED + b" ")
        proxy.arm()
        await store.delete(key, revision=updated)
        assert await witness.get(key) is None
    assert proxy.cuts == 15


async def test_many_commits_in_flight(opened, proxy):
    """Under load, all of 64 pipelined commits are settled, each once."""
    store, witness = await opened(proxy.host), await opened()
    before = await witness.barrier()
    proxy.arm()
    revisions = await asyncio.gather(*(store.create(f"a/b/c/{n}", PADDED) for n in range(64)))
    seen = {}
    async for item in witness.watch(before):
        if isinstance(item, Change):
            assert item.key not in seen
            seen[item.key] = item.revision
        if item.revision >= max(revisions):
            break
    assert seen == {f"a/b/c/{n}": revision for n, revision in enumerate(revisions)}
    assert proxy.cuts == 1


async def test_the_follower_resumes_at_its_position(opened, proxy):
    """No gap and no duplicate over cut connections."""
    store, writer = await opened(proxy.host), await opened()
    seen = []

    async def follow():
        async for item in store.watch(0):
            if isinstance(item, Change):
                seen.append(item.revision)
            if len(seen) == 60:
                return

    async with asyncio.timeout(60), asyncio.TaskGroup() as group:
        group.create_task(follow())
        written = []
        for number in range(60):
            written.append(await writer.create(f"a/b/c/{number}", b"{}"))
            if number % 20 == 10:
                proxy.arm()
                await store.create(f"z/b/c/{number}", PADDED)
                written.append((await store.get(f"z/b/c/{number}")).revision)
    assert seen == sorted(written)[:60]


async def suspended(store):
    while True:
        try:
            await store.ping()
        except ReplyLostError:  # the first to notice; the session's state changes a moment later
            continue
        except StoreUnavailableError:
            return


async def test_a_read_whose_reply_is_lost_is_repeated(opened, proxy):
    store, key = await opened(proxy.host), f"a/b/c/{'x' * 200}"
    revision = await store.create(key, b"{}")
    proxy.arm()
    assert (await store.get(key)).revision == revision
    assert proxy.cuts == 1


async def test_calls_wait_for_a_server_that_returns(opened, proxy):
    store = await opened(proxy.host, commit_timeout_seconds=60)
    updated, deleted = [await store.create(f"a/b/c/{name}", b"{}") for name in ("updated", "deleted")]
    await proxy.stop()
    await suspended(store)
    calls = asyncio.gather(
        store.create("a/b/c/created", b"1"),
        store.update("a/b/c/updated", b"2", revision=updated),
        store.delete("a/b/c/deleted", revision=deleted),
        store.get("a/b/c/missing"),
        store.list("z/"),
        store.barrier(),
    )
    await proxy.start()
    *revisions, missing, page, barrier = await calls
    assert (len(set(revisions)), missing, page.items) == (3, None, [])
    assert min(*revisions, barrier + 1) > deleted
    stored = {one.key: one.value for one in (await store.list("a/")).items}
    assert stored == {"a/b/c/created": b"1", "a/b/c/updated": b"2"}


async def test_calls_fail_at_once_when_the_outage_outlasts_an_election(opened, proxy):
    store = await opened(proxy.host, commit_timeout_seconds=2)
    await proxy.stop()
    await suspended(store)
    with pytest.raises(StoreUnavailableError, match="suspended"):
        await store.barrier()
    create = asyncio.ensure_future(store.create("a/b/c/x", b"{}"))
    for _ in range(10):  # iterations of the event loop, not time
        await asyncio.sleep(0)
    assert isinstance(create.exception(), StoreUnavailableError)
