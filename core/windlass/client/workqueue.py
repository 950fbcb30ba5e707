"""A queue of keys. Each is queued at most once and processed by one worker at a time.

A key that is added during its processing is queued again afterwards. A failed key is retried with exponential back-off.
"""

import asyncio
import heapq
import itertools
from collections import deque

from windlass.aio import wait_event, yield_to_loop
from windlass.backoff import doubled
from windlass.clock import Clock

BASE_DELAY_SECONDS = 0.005
MAX_DELAY_SECONDS = 60.0
TICK_SECONDS = 0.0001
"""Shorter waits count as zero. Otherwise a wait for a rounding error would repeat forever."""
DUE_PER_TURN = 200
"""How many delayed keys are queued in one iteration of the event loop."""


class WorkQueue:
    """A queue of keys to reconcile. All methods except `get` and `run` are synchronous and never block.

    Delayed keys (`add_after`, `retry`) are only delivered while `run` is running.
    """

    def __init__(
        self,
        clock: Clock,
        *,
        base_delay_seconds: float = BASE_DELAY_SECONDS,
        max_delay_seconds: float = MAX_DELAY_SECONDS,
    ) -> None:
        self._clock = clock
        self._base = base_delay_seconds
        self._max = max_delay_seconds
        self._ready: deque[str] = deque()
        self._dirty: dict[str, float] = {}
        """When each queued key was added."""
        self._working: dict[str, float] = {}
        """When the work on each active key began."""
        self._failures: dict[str, int] = {}
        self._delayed: list[tuple[float, int, str]] = []
        self._due: dict[str, float] = {}
        self._order = itertools.count()
        self._has_ready = asyncio.Event()
        self._has_sooner = asyncio.Event()
        self._added = self._retried = 0
        self.last_wait_seconds = 0.0
        """How long the key that `get` returned last was queued."""

    def add(self, key: str) -> None:
        """Add a key, unless it is already queued."""
        if key in self._dirty:
            return
        self._added += 1
        self._dirty[key] = self._clock.monotonic()
        if key not in self._working:
            self._ready.append(key)
            self._has_ready.set()

    def add_after(self, key: str, seconds: float) -> None:
        """Add a key after a delay. If a key has several delays, the earliest applies."""
        if seconds <= 0:
            self.add(key)
            return
        due = self._clock.monotonic() + seconds
        if self._due.get(key, float("inf")) <= due:
            return
        self._due[key] = due
        heapq.heappush(self._delayed, (due, next(self._order), key))
        if self._delayed[0][2] == key:
            self._has_sooner.set()

    def retry(self, key: str, *, at_least_seconds: float = 0.0) -> float:
        """Add a failed key after its back-off, and return that delay."""
        failures = self._failures.get(key, 0)
        self._failures[key] = failures + 1
        self._retried += 1
        delay = max(at_least_seconds, doubled(self._base, times=failures, max_seconds=self._max))
        self.add_after(key, delay)
        return delay

    def forget(self, key: str) -> None:
        """Reset a key's failure count."""
        self._failures.pop(key, None)

    def failures(self, key: str) -> int:
        """Return the number of consecutive retries of a key."""
        return self._failures.get(key, 0)

    async def get(self) -> str:
        """Return the next key, waiting for one. The caller must call `done` with it."""
        while not self._ready:
            self._has_ready.clear()
            await self._has_ready.wait()
        key = self._ready.popleft()
        now = self._working[key] = self._clock.monotonic()
        self.last_wait_seconds = now - self._dirty.pop(key, now)
        return key

    def done(self, key: str) -> None:
        """Mark the processing of a key as finished, whether or not it succeeded."""
        self._working.pop(key, None)
        if key in self._dirty:
            self._ready.append(key)
            self._has_ready.set()

    async def run(self) -> None:
        """Deliver delayed keys until cancelled."""
        while True:
            self._has_sooner.clear()
            if self._enqueue_due():
                await yield_to_loop()
            elif self._delayed:
                await wait_event(self._has_sooner, self._clock, self._delayed[0][0] - self._clock.monotonic())
            else:
                await self._has_sooner.wait()

    def _enqueue_due(self) -> bool:
        """Queue delayed keys that are due, and return whether there may be more."""
        now = self._clock.monotonic()
        for _ in range(DUE_PER_TURN):
            if not self._delayed or self._delayed[0][0] > now + TICK_SECONDS:
                return False
            due, _, key = heapq.heappop(self._delayed)
            if self._due.get(key) == due:
                del self._due[key]
                self.add(key)
        return True

    def active_seconds(self) -> list[float]:
        """Return how long each active key has been worked on."""
        return [self._clock.monotonic() - began for began in self._working.values()]

    def statistics(self) -> dict[str, int]:
        """Return the numbers of queued, active and delayed keys, and the totals of additions and retries."""
        return {
            "ready": len(self._ready),
            "working": len(self._working),
            "delayed": len(self._due),
            "added": self._added,
            "retried": self._retried,
        }
