"""The watch cache's limits in bytes, and what clients see when they are reached."""

import asyncio

import orjson
import pytest

from windlass.apimachinery.selectors import parse_label_selector
from windlass.errors import CompactedError
from windlass.store.cache import history, listing, watchcache, watcher
from windlass.store.cache.cached import CachedObject, Draft
from windlass.store.cache.kindcache import KindCache
from windlass.store.memory import MemoryStore

LARGE_BYTES = 50_000
LIMIT_BYTES = 20 * LARGE_BYTES


@pytest.fixture(autouse=True)
def small_limits(monkeypatch):
    monkeypatch.setattr(history, "HISTORY_BYTES", LIMIT_BYTES)
    monkeypatch.setattr(watchcache, "ALL_HISTORY_BYTES", LIMIT_BYTES)
    monkeypatch.setattr(watchcache, "CHECK_BYTES", 2 * LARGE_BYTES)
    monkeypatch.setattr(watcher, "OLD_BYTES", LARGE_BYTES)


def body(namespace, name, size_bytes):
    return {"metadata": {"namespace": namespace, "name": name, "labels": {"app": name}}, "data": "x" * size_bytes}


def write(cache, namespace, name, size_bytes):
    revision = cache.history.last_revision + 1
    cache.apply(
        f"{namespace}/{name}", CachedObject(Draft(body(namespace, name, size_bytes), {}), revision, 1), revision
    )
    return revision


async def rewrite(fixture, key, times, size_bytes=LARGE_BYTES):
    value = orjson.dumps(body(*key.split("/")[2:], size_bytes))
    for _ in range(times):
        stored = await fixture.store.get(key)
        await (
            fixture.store.update(key, value, revision=stored.revision) if stored else fixture.store.create(key, value)
        )
        await fixture.seen()


@pytest.fixture
def noisy():
    """A small object changes at the revisions 1, 3 and 104, and a large one at all others."""
    cache = KindCache()
    write(cache, "quiet", "small", 1)
    write(cache, "loud", "large", LARGE_BYTES)
    write(cache, "quiet", "small", 2)
    for _ in range(100):
        write(cache, "loud", "large", LARGE_BYTES)
    write(cache, "quiet", "small", 3)
    assert LIMIT_BYTES / 2 < cache.history.size_bytes <= LIMIT_BYTES
    return cache


@pytest.mark.parametrize(("namespace", "labels"), [("quiet", None), ("", parse_label_selector("app=small"))])
async def test_a_noisy_object_does_not_affect_clients_that_do_not_select_it(noisy, namespace, labels):
    watch = noisy.watch(1, namespace, labels)
    watch.close()
    assert [(event.revision, event.object.obj["data"]) async for event in watch] == [(3, "xx"), (104, "xxx")]
    assert [cached.obj["data"] for cached in await noisy.select_at(2, namespace, labels, None)] == ["x"]


@pytest.mark.parametrize("namespace", ["", "loud"])
async def test_a_client_of_a_noisy_object_gets_all_changes_or_an_error(noisy, namespace):
    with pytest.raises(CompactedError):
        await noisy.watch(1, namespace).next_batch()
    with pytest.raises(CompactedError):
        await noisy.select_at(2, namespace, None, None)
    events = await noisy.watch(100, namespace).next_batch()
    assert [(event.revision, len(event.object.obj["data"])) for event in events[:3]] == [
        (revision, LARGE_BYTES) for revision in (101, 102, 103)
    ]


async def test_a_replay_that_has_begun_keeps_its_contents(noisy):
    watch = noisy.watch(100, "loud")
    for _ in range(50):
        write(noisy, "other", "large", LARGE_BYTES)
    assert [len(event.object.obj["data"]) for event in await watch.next_batch()] == [LARGE_BYTES] * 3
    with pytest.raises(CompactedError):
        await noisy.watch(100, "loud").next_batch()


async def test_a_large_change_among_small_ones_is_kept_as_long_as_they_are():
    cache = KindCache()
    for _ in range(400):
        write(cache, "a", "small", 1000)
    revision = write(cache, "b", "large", LARGE_BYTES)
    for _ in range(100):
        write(cache, "a", "small", 1000)
    assert cache.history.start > 0
    assert [event.revision for event in await cache.watch(revision - 1, "b").next_batch()] == [revision]


def test_expired_history_keeps_no_large_object(noisy):
    noisy.history.expire(104)
    assert len(noisy.history) == history.MIN_HISTORY_CHANGES
    assert noisy.history.size_bytes < 2 * LARGE_BYTES


async def test_the_histories_of_all_kinds_share_one_limit(fixture):
    since = fixture.cache.revision
    await fixture.put("quiet")
    for number in range(10):
        await rewrite(fixture, f"example.com/kind{number}/a/large", 10)
    sizes = [cache.history.size_bytes for cache in fixture.cache._caches.values()]
    assert LIMIT_BYTES / 4 < sum(sizes) <= LIMIT_BYTES + 2 * watchcache.CHECK_BYTES
    assert len(await fixture.pods.watch(since).next_batch()) == 1


@pytest.mark.parametrize("is_lazy", [False, True])
async def test_only_a_watcher_that_keeps_many_old_bytes_is_ended(fixture, is_lazy):
    stalled, reading, idle = (fixture.pods.watch(fixture.cache.revision, name) for name in ("a", "a", "default"))
    stalled.is_lazy = reading.is_lazy = is_lazy
    await fixture.put("small")
    for _ in range(5):
        await rewrite(fixture, "core/pods/a/large", 4)
        assert len(await reading.next_batch()) == 4
    with pytest.raises(watcher.SlowWatcherError, match="bytes of old events"):
        await stalled.next_batch()
    assert len(await idle.next_batch()) == 1


async def test_a_resumed_watcher_has_time_for_its_replay(fixture):
    since = fixture.cache.revision
    await rewrite(fixture, "core/pods/a/large", 3)
    await rewrite(fixture, "example.com/others/a/large", 10)
    watch = fixture.pods.watch(since)
    await rewrite(fixture, "example.com/others/a/large", 4)
    assert len(await watch.next_batch()) == 3


async def test_a_batch_is_limited_in_bytes(monkeypatch):
    monkeypatch.setattr(watcher, "BATCH_BYTES", 2 * LARGE_BYTES)
    cache = KindCache()
    watch = cache.watch(0)
    for _ in range(5):
        write(cache, "a", "large", LARGE_BYTES)
    assert [[event.revision for event in await watch.next_batch()] for _ in range(3)] == [[1, 2], [3, 4], [5]]


class BusyStore(MemoryStore):
    """Between two pages of a listing, more changes than its history keeps."""

    async def list(self, prefix, *, limit=0, after=""):
        page = await super().list(prefix, limit=limit, after=after)
        for stored in page.items if limit else ():
            revision = stored.revision
            for number in range(5):
                value = orjson.dumps(body("default", stored.key[-1], number))
                revision = await self.update(stored.key, value, revision=revision)
                await asyncio.sleep(0)
            if stored.key.endswith("b"):
                await self.delete(stored.key, revision=revision)
        return page


async def test_a_listing_outlasts_the_stores_history(run_cache, monkeypatch):
    monkeypatch.setattr(listing, "LIST_PAGE", 1)
    store = BusyStore(history=8)
    for name in "abcde":
        await store.create(f"core/pods/default/{name}", orjson.dumps(body("default", name, 0)))
    async with run_cache(store) as fixture:
        await fixture.seen()
        found = {cached.name: cached.obj["data"] for cached in fixture.pods.select()}
        assert found == dict.fromkeys("acde", "xxxx")
        assert fixture.cache.revision == 5 + 5 * 5 + 1  # it has listed once
        with pytest.raises(CompactedError):
            fixture.pods.watch(6)
