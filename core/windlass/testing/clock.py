"""A clock that a test advances explicitly."""

import asyncio
import heapq
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

from windlass.aio.fairness import wait_for_offloaded

_IDLE_ITERATIONS = 20
"""The loop iterations after each woken sleeper, which let it finish its work before the next one wakes."""
_MAX_ITERATIONS = 1000
"""The limit of iterations for work that does not finish, because it may be waiting for this clock."""


class FakeClock:
    """Implements `Clock`. Sleepers wake in the order of their deadlines while `advance` runs."""

    def __init__(self, start: datetime | None = None) -> None:
        self._start = start or datetime(2026, 1, 1, tzinfo=UTC)
        self._elapsed = 0.0
        self._sleepers: list[tuple[float, int, asyncio.Future[None]]] = []
        self._sequence = 0
        self._holders = 0

    def now(self) -> datetime:
        """Return the fake wall time."""
        return self._start + timedelta(seconds=self._elapsed)

    def monotonic(self) -> float:
        """Return the total seconds passed to `advance` and `move`."""
        return self._elapsed

    def sleepers(self) -> int:
        """Return how many tasks sleep on this clock."""
        return sum(not future.done() for _, _, future in self._sleepers)

    async def sleep(self, seconds: float) -> None:
        """Wait until the clock has advanced that far. For zero or less, yield to the event loop once."""
        if seconds <= 0:
            await asyncio.sleep(0)
            return
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._sequence += 1
        heapq.heappush(self._sleepers, (self._elapsed + seconds, self._sequence, future))
        await future

    def move(self, seconds: float) -> None:
        """Advance time without running any task, for code that only reads the clock."""
        self._elapsed += seconds

    def jump(self, seconds: float) -> None:
        """Set the wall clock forward, or back if `seconds` is negative.

        Monotonic time and sleepers are not affected.
        """
        self._start += timedelta(seconds=seconds)

    async def advance(self, seconds: float) -> None:
        """Move time, waking sleepers one by one and letting each run until it waits again."""
        target = self._elapsed + seconds
        await self.settle()
        while self._sleepers and self._sleepers[0][0] <= target:
            deadline, _, future = heapq.heappop(self._sleepers)
            if not future.done():
                self._elapsed = max(self._elapsed, deadline)
                future.set_result(None)
                await self.settle()
        self._elapsed = target
        await self.settle()

    @contextmanager
    def held(self) -> Iterator[None]:
        """Make `settle` and `advance` wait for a block that spans many loop iterations.

        They also wait for the work that it triggers.
        """
        self._holders += 1
        try:
            yield
        finally:
            self._holders -= 1

    async def settle(self) -> None:
        """Run the event loop for some iterations without advancing time."""
        idle = 0
        for _ in range(_MAX_ITERATIONS):
            await asyncio.sleep(0)
            idle = 0 if await wait_for_offloaded() or self._holders else idle + 1
            if idle == _IDLE_ITERATIONS:
                return
