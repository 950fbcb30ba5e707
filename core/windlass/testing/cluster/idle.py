"""The virtual clock of a cluster, which skips the time in which nothing happens.

An idle cluster wakes about eight times per second, for heartbeats, polls and watch bookmarks. Those loops use a second
clock (`windlass.clock.housekeeping`), which stands still during a skip. They cannot notice the gap, so no Lease expires
and no watch looks silent. Every other timer keeps its exact deadline, because a skip always ends before the next one.
Code that does not know about housekeeping is therefore correct, and at worst prevents skips.
"""

import asyncio
import heapq
import math
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from datetime import datetime

from windlass.client.messages import HttpRequest
from windlass.testing.clock import FakeClock

QUIET_SECONDS = 120.0
"""How long housekeeping runs after a change. It exceeds its slowest reaction: 100 s between the evictions of nodes."""
BEAT_SECONDS = 10.0
"""The interval of node heartbeats. A skip is a multiple of it, and leaves time for one before the next timer."""
CATCH_UP_SECONDS = 60.0
"""The end of an `advance` that is never skipped, so that the test finds Leases renewed and old Events deleted."""
HEARTBEAT_PATHS = ("/namespaces/kube-node-lease/leases/", "/kube-system/leases/windlass-manager", "/pluginreports/")


class SkippingClock(FakeClock):
    """A `FakeClock` whose `advance` suspends housekeeping once nothing has changed for `QUIET_SECONDS`."""

    def __init__(self, may_skip: Callable[[], Awaitable[bool]]) -> None:
        """`may_skip` is called before each skip, and can prevent it."""
        super().__init__()
        self._may_skip = may_skip
        self._real_waits: set[asyncio.Future[None]] = set()
        self.housekeeping = _HousekeepingClock(self)
        self.skipped_seconds = 0.0
        self._quiet_at = QUIET_SECONDS

    def note_activity(self) -> None:
        """Keep housekeeping running, because it may have to react to something."""
        self._quiet_at = self._elapsed + QUIET_SECONDS

    def note_request(self, request: HttpRequest) -> None:
        """Count a request as activity if it is a write other than a heartbeat."""
        if request.method != "GET" and not any(path in request.path for path in HEARTBEAT_PATHS):
            self.note_activity()

    @contextmanager
    def stopped(self) -> Iterator[None]:
        """Keep time from moving during a block that needs real time, and has a timeout in real time."""
        finished = asyncio.get_running_loop().create_future()
        self._real_waits.add(finished)
        try:
            yield
        finally:
            self._real_waits.discard(finished)
            finished.set_result(None)

    async def settle(self) -> None:
        """Run the event loop without advancing time, until no block is `stopped`."""
        await super().settle()
        while self._real_waits:
            await asyncio.wait(self._real_waits)
            await super().settle()

    async def advance(self, seconds: float) -> None:
        """Move time as `FakeClock` does, but skip the idle periods."""
        target = self._elapsed + seconds
        while target - self._elapsed > CATCH_UP_SECONDS + BEAT_SECONDS:
            await super().advance(BEAT_SECONDS)
            await self._skip(target - CATCH_UP_SECONDS)
        await super().advance(target - self._elapsed)

    async def skip_to_timer(self, before: float) -> None:
        """Skip to shortly before the next timer, if the cluster is idle and that timer is due before this time.

        Without a timer, a caller that waits can only be waiting for something that needs real time, such as an
        operator.
        """
        if self._is_idle() and self._next_deadline() < before:
            await self._skip(before)

    def _is_idle(self) -> bool:
        return self._elapsed >= self._quiet_at and not self._holders

    def _next_deadline(self) -> float:
        """Return the deadline of the first sleeper that is not housekeeping."""
        pending = (entry for entry in self._sleepers if not entry[2].done())
        paused = self.housekeeping.sequences
        return min((deadline for deadline, sequence, _ in pending if sequence not in paused), default=math.inf)

    def _skippable_seconds(self, limit: float) -> float:
        if not self._is_idle():
            return 0.0
        until = min(limit, self._next_deadline() - BEAT_SECONDS)
        return max(0.0, (until - self._elapsed) // BEAT_SECONDS * BEAT_SECONDS)

    async def _skip(self, limit: float) -> None:
        """If the cluster is idle, move towards the next timer or the limit, and postpone housekeeping by as much."""
        if not self._skippable_seconds(limit) or not await self._may_skip():
            return
        seconds = self._skippable_seconds(limit)  # again, because other tasks have run
        paused = self.housekeeping.sequences
        self._sleepers = [
            (deadline + seconds if sequence in paused else deadline, sequence, future)
            for deadline, sequence, future in self._sleepers
            if not future.done()
        ]
        heapq.heapify(self._sleepers)
        self._elapsed += seconds
        self.skipped_seconds += seconds

    def next_sequence(self) -> int:
        """Return the number that the next sleeper will get."""
        return self._sequence + 1


class _HousekeepingClock:
    """Implements `Clock`. It has the cluster's wall time, but its durations do not count skipped time."""

    def __init__(self, clock: SkippingClock) -> None:
        self._clock = clock
        self.sequences: set[int] = set()
        """The numbers of its sleepers among those of the cluster's clock."""

    def now(self) -> datetime:
        return self._clock.now()

    def monotonic(self) -> float:
        return self._clock.monotonic() - self._clock.skipped_seconds

    async def sleep(self, seconds: float) -> None:
        if seconds <= 0:
            await self._clock.sleep(0)
            return
        sequence = self._clock.next_sequence()
        self.sequences.add(sequence)
        try:
            # Subtracting the skipped time rounds. A loop that sleeps for such a remainder must still make progress.
            await self._clock.sleep(max(seconds, math.ulp(self._clock.monotonic())))
        finally:
            self.sequences.discard(sequence)
