"""One watcher of one kind: a bounded buffer that the cache fills synchronously."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable

from windlass.aio import yield_to_loop
from windlass.apimachinery.selectors import FieldSelector, LabelSelector
from windlass.errors import CompactedError, WindlassError
from windlass.store.cache.cached import CacheChange, CachedObject, CacheEvent, ChangeEvents

BUFFER_EVENTS = 8192
REPLAYED_AT_ONCE = 64


class SlowWatcherError(WindlassError):
    """The watcher read too slowly. Its buffer overflowed and was discarded."""


class Watcher:
    """Events of the objects that a selection selects, in order. Iterate, or take `next_batch`."""

    def __init__(
        self,
        namespace: str,
        labels: LabelSelector | None,
        fields: FieldSelector | None,
        on_close: "Callable[[Watcher], None]",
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
            self._filter(self._events_of(self._past.popleft()))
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
        batch = list(self._events)
        self._events.clear()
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
