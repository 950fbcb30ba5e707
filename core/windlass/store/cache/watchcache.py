"""The watch cache: an encoded copy of the whole store, updated change by change.

One store watch feeds a `KindCache` for each stored kind. Reads and watches are served from here, and a consistent read
waits for `read_barrier` first. A corrupt value (invalid JSON, no name) is counted, logged and skipped, so that it
cannot hide other objects.
"""

import asyncio
import heapq
from collections import Counter, deque
from collections.abc import Coroutine
from functools import lru_cache
from itertools import count

from windlass.aio import SharedTimeout, yield_to_loop
from windlass.aio.fairness import each
from windlass.apimachinery.scheme import KindDefinition, Scheme
from windlass.apimachinery.types import Obj
from windlass.clock import Clock
from windlass.errors import CompactedError, StoreUnavailableError
from windlass.logs import get_logger
from windlass.store.cache.cached import (
    CHANGE_BYTES,
    CachedObject,
    CacheEvent,
    DefaultedObject,
    Draft,
    from_store,
    parse_cost,
    selectable,
)
from windlass.store.cache.history import limit_together
from windlass.store.cache.kindcache import KindCache
from windlass.store.cache.listing import StoreListing
from windlass.store.cache.watcher import LAG_CHECKS, SlowWatcherError, Watcher
from windlass.store.interface import Change, ChangeType, Page, Progress, Store, Stored

__all__ = ["CacheEvent", "CachedObject", "KindCache", "SlowWatcherError", "WatchCache", "Watcher"]
CHANGES_AT_ONCE = 128
"""More than a slice, because the cache must keep up with all writers together."""

# The maximum number and size of drafts that wait for their commits. Some are never committed.
DRAFTS = 1024
DRAFT_BYTES = 16 * 1024

ALL_HISTORY_BYTES = 64 << 20
"""For the histories of all kinds together."""
CHECK_BYTES = 8 << 20
"""After this many bytes of changes, the memory of all histories and watchers is checked."""

RETRY_SECONDS = (0.05, 0.1, 0.2, 0.5, 1.0)
log = get_logger(__name__)


class _Barrier:
    """One barrier request to the store, shared by any number of readers. A cancelled reader does not cancel it."""

    def __init__(self, work: Coroutine[None, None, None]) -> None:
        self.ended = asyncio.Event()
        self.task = asyncio.create_task(work)
        self.task.add_done_callback(self._end)

    def _end(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled():
            task.exception()  # the readers raise it, if any are left
        self.ended.set()


class WatchCache:
    """Follows a store for all kinds of a scheme. `run` must be running for anything to be fresh."""

    def __init__(self, store: Store, scheme: Scheme, clock: Clock) -> None:
        self._store = store
        self._scheme = scheme
        self._clock = clock
        self._caches: dict[str, KindCache] = {}
        self._kinds: dict[str, list[KindDefinition]] = {}
        self._drafts: dict[str, Draft] = {}
        self.revision = 0
        self.expired_revision = 0
        """Lists at earlier revisions are rejected, even where a quiet kind still has the history."""
        self._unchecked_bytes = 0
        self._checked_revisions: deque[int] = deque([0], maxlen=LAG_CHECKS)
        self._newest = 0
        self._last_dropped = 0
        """The newest change in any cache that was dropped."""
        self.bad_values: Counter[str] = Counter()
        """The keys whose current value is corrupt."""
        self.is_synced = False
        """Whether the cache has everything that the last listing found."""
        self._waiters: list[tuple[int, int, asyncio.Future[None]]] = []
        self._numbers = count()
        self._barrier: _Barrier | None = None
        self._next_barrier: _Barrier | None = None
        self._deadlines = lru_cache(SharedTimeout)

    def kind_cache(self, kind: KindDefinition) -> KindCache:
        """Return the cache of a kind; kinds that share stored objects share it."""
        cache = self._caches.get(kind.storage_prefix)
        return self._cache(kind.storage_prefix) if cache is None else cache

    def lookup(self, key: str) -> CachedObject | None:
        """Return what the cache has under a store's key. Raises ValueError for a key of another shape."""
        prefix, position = split_key(key)
        namespace, _, name = position.partition("/")
        return self._cache(prefix).get(namespace, name)

    def draft(self, kind: KindDefinition, key: str, obj: Obj, managed: bytes) -> Draft:
        """Encode an object, in its stored form, that is about to be committed. Raises TypeError if it is not JSON.

        If the store then reports the same bytes under that key, they are not parsed again. Custom resources and
        plugins' kinds are always parsed, because their defaults may have changed by then.
        """
        draft = Draft(obj, selectable(self._kinds_of(kind.storage_prefix), obj), managed)
        if len(self._drafts) >= DRAFTS:
            self._drafts.clear()
        if len(draft.value) <= DRAFT_BYTES and not (kind.custom or kind.third_party):
            self._drafts[key] = draft
        return draft

    async def search(self, prefix: str, timeout_seconds: float) -> list[CachedObject]:
        """Return the current objects of one namespace under a key prefix.

        Some stores would read every key to list them.
        """
        await self.read_barrier(timeout_seconds)
        kind, position = split_key(prefix)
        namespace, _, name = position.partition("/")
        return [cached for cached in self._cache(kind).select(namespace) if cached.name.startswith(name)]

    async def run(self) -> None:
        """Follow the store until cancelled. An unreachable store is retried; lost history means a new listing."""
        start: int | None = None
        failures = 0
        applied = count(1)
        while True:
            try:
                if start is None:
                    start = await self._relist()
                async for item in self._store.watch(max(start, self.revision)):
                    self._apply(item)
                    failures = 0
                    if not next(applied) % CHANGES_AT_ONCE:
                        await yield_to_loop()
            except CompactedError as error:
                log.warning("watch_cache_relists", reason=str(error))
                self.is_synced = False
                start = None
            except StoreUnavailableError as error:
                log.warning("watch_cache_waits_for_store", reason=str(error))
            await self._clock.sleep(RETRY_SECONDS[min(failures, len(RETRY_SECONDS) - 1)])
            failures += 1

    async def redefine(self, prefix: str) -> None:
        """Recompute the defaults and selectable fields of a stored kind's objects after its definition changed."""
        self._kinds.pop(prefix, None)
        self._drafts.clear()
        kinds = self._kinds_of(prefix)
        cache = self._cache(prefix)
        async for cached in each(cache.select(), parse_cost):
            if cache.get(cached.namespace, cached.name) is not cached:
                continue  # written meanwhile, under the new definition
            stored = cached.stored if isinstance(cached, DefaultedObject) else cached.encoded
            new = from_store(kinds, stored, cached.revision, cached.create_revision)
            if (new.encoded, new.selectable) != (cached.encoded, cached.selectable):
                cache.put(cached.position, new)

    def expire_history(self, revision: int) -> None:
        """Discard the history up to a revision, and the empty caches of kinds that are not served any more."""
        self.expired_revision = revision
        served = {kind.storage_prefix for kind in self._scheme}
        for prefix, cache in list(self._caches.items()):
            cache.history.expire(revision)
            if prefix not in served and cache.is_unused:
                self._last_dropped = max(self._last_dropped, cache.history.last_revision)
                del self._caches[prefix]
                self._kinds.pop(prefix, None)

    async def wait_synced(self) -> None:
        """Wait until the first listing is complete."""
        await self.wait_revision(0, None)

    async def wait_revision(self, revision: int, timeout_seconds: float | None) -> None:
        """Wait until the cache has every change up to a revision. Raises TimeoutError."""
        if self.revision >= revision and self.is_synced:
            return
        waiter = asyncio.get_running_loop().create_future()
        heapq.heappush(self._waiters, (revision, next(self._numbers), waiter))
        async with asyncio.timeout(timeout_seconds):
            await waiter

    @property
    def is_current(self) -> bool:
        """Whether the cache is known to have every commit, so that a read needs no barrier."""
        known = self._store.known_revision
        return known is not None and known <= self.revision and self.is_synced

    async def read_barrier(self, timeout_seconds: float) -> None:
        """Wait until the cache has everything that was committed before this call. Raises StoreUnavailableError.

        Callers that arrive while a barrier is in flight share the next one, because the running one may miss their
        writes.
        """
        if self.is_current:
            return
        barrier = self._next_barrier = self._next_barrier or _Barrier(self._run_barrier(self._barrier))
        try:
            await self._deadlines(timeout_seconds).run(barrier.ended.wait())
            barrier.task.result()
        except TimeoutError:
            raise StoreUnavailableError(
                f"the store did not confirm a consistent read within {timeout_seconds:g} s"
            ) from None

    async def _run_barrier(self, previous: _Barrier | None) -> None:
        if previous is not None:
            await previous.ended.wait()
        self._barrier = self._next_barrier
        self._next_barrier = None
        revision = await self._store.barrier()
        await self.wait_revision(revision, 3600)

    def statistics(self) -> dict[str, int]:
        """Return counts for metrics: objects per stored kind, bad values."""
        sizes = {prefix.rstrip("/"): len(cache) for prefix, cache in self._caches.items()}
        return {**sizes, "badValues": self.bad_values.total()}

    def _cache(self, prefix: str) -> KindCache:
        cache = self._caches.get(prefix)
        if cache is None:
            cache = self._caches[prefix] = KindCache()
            cache.begin_history(max(self._newest, self._last_dropped))  # a later change would have created the cache
        return cache

    def _kinds_of(self, prefix: str) -> list[KindDefinition]:
        kinds = self._kinds.get(prefix)
        if kinds is None:
            kinds = self._kinds[prefix] = [kind for kind in self._scheme if kind.storage_prefix == prefix]
        return kinds

    async def _relist(self) -> int:
        """Read the whole store; return the revision to follow from."""
        for cache in self._caches.values():
            cache.reset(self.revision)
        self.bad_values.clear()
        self._last_dropped = 0
        self.revision = 0
        listing = StoreListing(self._store)
        await listing.read(self._put_page)
        async for change in each(list(listing.changes.values()), _decode_cost):
            self._apply_change(change)
        for cache in self._caches.values():
            cache.forget_history(listing.newest)
        self._newest = listing.newest
        self._advance(listing.revision)
        return listing.revision

    async def _put_page(self, page: Page) -> None:
        async for stored in each(page.items, _decode_cost):
            self._put(stored)

    def _put(self, stored: Stored) -> None:
        place = self._place(stored.key)
        if place is None:
            return
        prefix, position = place
        cached = self._decode(prefix, stored.key, stored.value, stored.revision, stored.create_revision)
        if cached is not None:
            self._cache(prefix).put(position, cached)

    def _apply(self, item: Change | Progress) -> None:
        if isinstance(item, Change):
            self._apply_change(item)
        self._advance(item.revision)

    def _apply_change(self, change: Change) -> None:
        place = self._place(change.key)
        if place is None:
            return
        prefix, position = place
        new = None
        self.bad_values.pop(change.key, None)
        if change.type is ChangeType.PUT:
            new = self._decode(prefix, change.key, change.value, change.revision, change.create_revision)
        # A corrupt value removes the cached object, which is outdated.
        self._cache(prefix).apply(position, new, change.revision)
        self._unchecked_bytes += CHANGE_BYTES + len(change.value)
        if self._unchecked_bytes >= CHECK_BYTES:
            self._limit_memory()

    def _limit_memory(self) -> None:
        """Shrink the largest histories, and end the watchers that keep old versions in memory."""
        self._unchecked_bytes = 0
        for cache in self._caches.values():
            cache.end_lagging_watchers(self._checked_revisions[0])
        self._checked_revisions.append(self.revision)
        limit_together([cache.history for cache in self._caches.values()], ALL_HISTORY_BYTES)

    def _place(self, key: str) -> tuple[str, str] | None:
        try:
            return split_key(key)
        except ValueError:
            self._record_bad_value(key, "its key is not group/plural/namespace/name")
            return None

    def _record_bad_value(self, key: str, error: str) -> None:
        self.bad_values[key] += 1
        log.warning("bad_value_in_store", key=key, error=error)

    def _decode(self, prefix: str, key: str, value: bytes, revision: int, create_revision: int) -> CachedObject | None:
        draft = self._drafts.pop(key, None)
        try:
            if draft is None or draft.value != value:
                return from_store(self._kinds_of(prefix), value, revision, create_revision)
            return CachedObject(draft, revision, create_revision)
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            self._record_bad_value(key, str(error))
            return None

    def _advance(self, revision: int) -> None:
        self.revision = max(self.revision, revision)
        self.is_synced = self.is_synced or self.revision >= self._newest
        while self._waiters and self.is_synced and self._waiters[0][0] <= self.revision:
            waiter = heapq.heappop(self._waiters)[2]
            if not waiter.done():
                waiter.set_result(None)


def _decode_cost(row: Stored | Change) -> int:
    return 10 + len(row.value) // 200


def split_key(key: str) -> tuple[str, str]:
    """Split a store key into its kind's prefix and the position in it: `core/pods/`, `default/web-1`.

    Raises ValueError for a key of another shape.
    """
    group, plural, namespace, name = key.split("/", 3)
    return f"{group}/{plural}/", f"{'' if namespace == '_' else namespace}/{name}"
