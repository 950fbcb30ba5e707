"""Limits how many pods do one kind of work at a time.

The first pods of a burst then finish early and the node stays responsive.

Pods get a slot by priority, and then in the order of their first request. A pod keeps that rank, so one that gave up
its slot for a pull continues before those that have not begun.

Any call to a driver may hang, so a step that stalls loses its slot and continues without one. With a fixed time for
that, an overloaded machine would begin ever more pods. So the time follows the duration of the steps that finished
recently.
"""

import asyncio
import heapq
import itertools
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager

from windlass import Clock, Obj
from windlass_hostagent.pod_fields import priority_of

MIN_STALL_SECONDS = 2.0
MAX_STALL_SECONDS = 20.0
STALL_FACTOR = 2.0
DECAY = 0.95
"""What remains of the slowest step's duration after each later step."""
Rank = tuple[int, int]


class Slots:
    """The slots of one node, by pod. A `limit` of 0 means no limit.

    A pod holds at most one slot, which its containers share. While a pod is in line, no slot is free.
    """

    def __init__(self, limit: int, clock: Clock) -> None:
        self.limit = limit
        self._clock = clock
        self._arrivals = itertools.count()
        self._ranks: dict[str, Rank] = {}
        self._step_began: dict[str, float] = {}
        """Of the pods that hold a slot, or have lost it in their current step."""
        self._holders: set[str] = set()
        self._waiting: dict[str, asyncio.Event] = {}
        self._line: list[tuple[Rank, str]] = []
        """A heap. Entries of pods that no longer wait are skipped."""
        self._aside: list[str] = []
        self._slowest_seconds = 0.0
        self._has_line = asyncio.Event()

    @property
    def waiting(self) -> int:
        """The number of pods in line."""
        return len(self._waiting)

    def is_waiting(self, pod: Obj) -> bool:
        """Return whether a pod is in line."""
        return _uid(pod) in self._waiting

    def is_holding(self, pod: Obj) -> bool:
        """Return whether a pod has a slot."""
        return _uid(pod) in self._holders

    def request(self, pod: Obj) -> bool:
        """Begin a step, and return whether the pod has a slot. If not, it is in line until it gets one or leaves."""
        uid = _uid(pod)
        self.note_progress(pod)
        if uid not in self._ranks:
            self._ranks[uid] = (-priority_of(pod), next(self._arrivals))
        if uid not in self._holders and uid not in self._waiting:
            self._waiting[uid] = asyncio.Event()
            heapq.heappush(self._line, (self._ranks[uid], uid))
            self._grant()
        return uid in self._holders

    async def acquire(self, pod: Obj) -> None:
        """Wait for a slot. A cancelled caller stays in line, so call `leave` in any case."""
        while not self.request(pod):
            await self._waiting[_uid(pod)].wait()

    def note_progress(self, pod: Obj) -> None:
        """Record that a pod has finished a step."""
        uid = _uid(pod)
        now = self._clock.monotonic()
        if uid in self._step_began:
            seconds = min(now - self._step_began.pop(uid), MAX_STALL_SECONDS / STALL_FACTOR)
            self._slowest_seconds = max(seconds, self._slowest_seconds * DECAY)
        if uid in self._holders:
            self._step_began[uid] = now

    def leave(self, pod: Obj) -> None:
        """Give up a pod's slot or its place in line. Safe to repeat."""
        granted = self._waiting.pop(_uid(pod), None)
        if granted is not None:
            granted.set()  # another container of the pod may still want the slot, and requests it again
        self._holders.discard(_uid(pod))
        self.note_progress(pod)
        self._grant()
        if not self._step_began:
            self._slowest_seconds = 0.0

    def forget(self, pod: Obj) -> None:
        """Drop a removed pod."""
        self.leave(pod)
        self._ranks.pop(_uid(pod), None)

    @asynccontextmanager
    async def holding(self, pod: Obj) -> AsyncIterator[None]:
        """Hold a slot for a single step. The pod's rank is not kept."""
        try:
            await self.acquire(pod)
            yield
        finally:
            self.forget(pod)

    @contextmanager
    def aside(self, pod: Obj) -> Iterator[None]:
        """Give up the slot for a wait of one of the pod's containers."""
        self.leave(pod)
        self._aside.append(_uid(pod))
        try:
            yield
        finally:
            self._aside.remove(_uid(pod))

    def finish_container(self, pod: Obj) -> None:
        """Give up the slot if the pod would hold it for another container's wait."""
        if _uid(pod) in self._aside:
            self.leave(pod)

    async def run(self) -> None:
        """Pass the slots of stalled pods to those in line, until cancelled."""
        while True:
            await self._has_line.wait()
            allowed = max(MIN_STALL_SECONDS, STALL_FACTOR * self._slowest_seconds)
            now = self._clock.monotonic()
            self._holders = {uid for uid in self._holders if now - self._step_began[uid] < allowed}
            self._grant()
            await self._clock.sleep(MIN_STALL_SECONDS / 4)

    def _grant(self) -> None:
        while self._line and (not self.limit or len(self._holders) < self.limit):
            _, uid = heapq.heappop(self._line)
            if uid in self._waiting:
                self._waiting.pop(uid).set()
                self._holders.add(uid)
                self._step_began[uid] = self._clock.monotonic()
        if self._waiting:
            self._has_line.set()
        else:
            self._has_line.clear()


def _uid(pod: Obj) -> str:
    return str(pod["metadata"]["uid"])
