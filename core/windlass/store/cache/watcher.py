"""One watcher of one kind: a bounded buffer that the cache fills synchronously."""

import asyncio
from bisect import bisect_left
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable
from itertools import accumulate, takewhile
from operator import attrgetter

from windlass.aio import yield_to_loop
from windlass.apimachinery.selectors import FieldSelector, LabelSelector
from windlass.errors import CompactedError, WindlassError
from windlass.store.cache.cached import CacheChange, CachedObject, CacheEvent, ChangeEvents

BUFFER_EVENTS = 8192
REPLAYED_AT_ONCE = 64
BATCH_BYTES = 8 << 20
"""What a reader takes at once, and then holds until its client has received it."""
OLD_BYTES = 1 << 20
"""What a watcher may keep of changes that nothing else keeps. Watchers share the newer ones."""
LAG_CHECKS = 3
"""For how many calls of `end_if_lagging` a change counts as new."""
_LINE = attrgetter("line")


class SlowWatcherError(WindlassError):
    """The watcher read too slowly. Its buffer overflowed and was discarded."""


class Watcher:
    """Events of the objects that a selection selects, in order. Iterate, or take `next_batch`."""

    def __init__(
        self,
        namespace: str,
        labels: LabelSelector | None,
        fields: FieldSelector | None,
        on_close: Callable[[Watcher], None],
    ) -> None:
        self.namespace = namespace
        self.labels = None if labels is None or labels.empty else labels
        self.fields = fields if fields is not None and fields.requirements else None
        self._selects_all = not namespace and self.labels is None and self.fields is None
        self._events: deque[CacheEvent] = deque()
        self._past: deque[CacheChange] = deque()
        self._events_of: Callable[[CacheChange], ChangeEvents] = ChangeEvents
        self._waiter: asyncio.Future[None] | None = None
        self._failure: WindlassError | None = None
        self._closed = False
        self._lag_checks = 0
        self._on_close = on_close
        self.is_lazy = False
        """Whether `next_batch` evaluates the selectors, so that the reader pays for them instead of the cache."""

    @property
    def pending(self) -> int:
        """An upper bound on the number of unread events."""
        return len(self._events) + len(self._past)

    @property
    def index_key(self) -> tuple[str, str] | None:
        """A (field, value) that every selected object has, for finding this watcher quickly; None without one."""
        if self.fields is not None:
            for name, operator, value in self.fields.requirements:
                if operator == "=" and value:
                    return name, value
        return ("metadata.namespace", self.namespace) if self.namespace else None

    def offer(self, events: ChangeEvents) -> None:
        """Buffer a change."""
        if not self.is_lazy:
            self._filter(events)
        elif len(self._past) < BUFFER_EVENTS:
            self._past.append(events.change)
            if self._waiter is not None:
                self._wake()
        else:
            self._overflow()

    def end_if_lagging(self, revision: int) -> None:
        """Fail if the unread changes up to a revision, which is `LAG_CHECKS` calls old, take too much memory.

        A watcher that has just resumed gets as long for its replay.
        """
        self._lag_checks += 1
        if self._lag_checks <= LAG_CHECKS or not self.pending:
            return
        changes = takewhile(lambda change: change.revision <= revision, self._past)
        events = takewhile(lambda event: event.revision <= revision, self._events)
        old_bytes = sum(change.size for change in changes) + sum(map(_size, events))
        if old_bytes > OLD_BYTES:
            self.fail(SlowWatcherError(f"the watcher is too slow: it has not read {old_bytes} bytes of old events"))

    def _filter(self, events: ChangeEvents) -> None:
        """Buffer the events of a change by which an object enters the selection, changes in it or leaves it."""
        change = events.change
        before = change.old is not None and (self._selects_all or self._selects(change.old))
        after = change.new is not None and (self._selects_all or self._selects(change.new))
        if before and (not after or change.replaced):
            self._append(events["DELETED"])
        if after:
            self._append(events["MODIFIED" if before and not change.replaced else "ADDED"])

    def replay(self, past: Iterable[CacheChange], events_of: Callable[[CacheChange], ChangeEvents]) -> None:
        """Deliver these changes before all others. Their events are encoded later, a few at a time."""
        self._past = deque(past)
        self._events_of = events_of

    def _replay_some(self) -> list[CacheEvent]:
        live = self._events
        self._events = deque()
        for _ in range(min(len(self._past), REPLAYED_AT_ONCE)):
            change = self._past.popleft()
            if not change.is_stripped:
                self._filter(self._events_of(change))
            elif any(cached is not None and self._selects(cached) for cached in (change.old, change.new)):
                self.fail(CompactedError(f"history no longer has the large object of revision {change.revision}"))
                return []
        replayed = list(self._events)
        self._events = live
        return replayed

    async def next_batch(self) -> list[CacheEvent]:
        """Wait for events and take the next ones. [] when closed. Raises SlowWatcherError, CompactedError."""
        while self._past or not self._events:
            if self._past:
                await yield_to_loop()
                batch = self._replay_some()
                if not self._past:
                    self._events.extendleft(reversed(batch))
                elif batch:
                    return batch
            elif self._failure is not None:
                raise self._failure
            elif self._closed:
                return []
            else:
                self._waiter = asyncio.get_running_loop().create_future()
                await self._waiter
        return self._take_batch()

    def _take_batch(self) -> list[CacheEvent]:
        batch = list(self._events)
        self._events.clear()
        if len(batch) > 1 and sum(map(len, map(_LINE, batch))) > BATCH_BYTES:
            sizes = list(accumulate(map(len, map(_LINE, batch))))
            count = bisect_left(sizes, BATCH_BYTES) + 1
            self._events.extend(batch[count:])
            del batch[count:]
        return batch

    async def __aiter__(self) -> AsyncIterator[CacheEvent]:
        while batch := await self.next_batch():
            for event in batch:
                yield event

    def fail(self, error: CompactedError | SlowWatcherError) -> None:
        """End the watcher with an error, and discard its unread events."""
        self._failure = error
        self._past.clear()
        self._events.clear()
        self._wake()
        self._on_close(self)

    def close(self) -> None:
        """End the watcher. Idempotent."""
        self._closed = True
        self._wake()
        self._on_close(self)

    def _selects(self, cached: CachedObject) -> bool:
        return (
            (not self.namespace or cached.namespace == self.namespace)
            and (self.labels is None or self.labels.matches(cached.labels))
            and (self.fields is None or self.fields.matches(cached.fields))
        )

    def _append(self, event: CacheEvent) -> None:
        if self._failure is not None:
            return
        if len(self._events) >= BUFFER_EVENTS:
            self._overflow()
            return
        self._events.append(event)
        if self._waiter is not None:
            self._wake()

    def _overflow(self) -> None:
        self.fail(SlowWatcherError(f"the watcher is too slow: its buffer of {BUFFER_EVENTS} events is full"))

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)
        self._waiter = None


def _size(event: CacheEvent) -> int:
    previous = b"" if event.previous is None else event.previous.encoded
    return len(event.line) + len(previous)
