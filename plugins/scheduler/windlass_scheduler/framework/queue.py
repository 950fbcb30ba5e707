"""The scheduling queue. A pending pod is active, backing off, unschedulable, gated or in flight.

An unschedulable pod waits for a cluster event that may help it, or for five minutes. A pod whose attempt failed for
another reason backs off for 1, 2, 4, 8, 10, 10, ... seconds. Both are kube-scheduler's defaults.

A node change that does not help a pod may still make its reported reason stale. It shortens the five minutes to ten
seconds rather than zero, so that many changes cause only one attempt.
"""

import asyncio
import heapq
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from windlass.aio import each
from windlass.backoff import doubled
from windlass.clock import Clock
from windlass.plugin.interfaces.cluster_view import PodInfo, PodRequirements
from windlass.plugin.interfaces.scheduler import Code, PluginStatus

INITIAL_BACKOFF_SECONDS = 1.0
MAX_BACKOFF_SECONDS = 10.0
UNSCHEDULABLE_TIMEOUT_SECONDS = 300.0
STALE_REASON_SECONDS = 10.0
MOVE_COST = 5
"""The cost of moving one pod, for `slices`."""
MOVES_PER_STEP = 8


class Place(StrEnum):
    """The sub-queue that a pod is in."""

    ACTIVE = "active"
    BACKOFF = "backoff"
    UNSCHEDULABLE = "unschedulable"
    GATED = "gated"
    IN_FLIGHT = "in_flight"


@dataclass(slots=True, eq=False)
class QueuedPod:
    """A pod in the queue. `entry` identifies its newest heap entry; older entries are stale.

    `rejected_by` is the plugin that rejected it after it passed the filters. `missed_events` means that a potentially
    helpful event occurred during its binding cycle. `node_changes` is the queue's counter when the pod was parked.
    """

    pod: PodInfo
    place: Place = Place.GATED
    attempts: int = 0
    admitted_at: float = 0.0
    since: float = 0.0
    backoff_until: float = 0.0
    entry: int = 0
    sequence: int = 0
    message: str = ""
    reported_generation: int | None = None
    rejected_by: str = ""
    missed_events: bool = False
    node_changes: int = 0


def _group(queued: QueuedPod) -> tuple[PodRequirements, str]:
    """Return the key shared by pods that the same cluster event may make schedulable."""
    return queued.pod.requirements, queued.rejected_by


def _same_batch(pod: PodInfo, other: PodInfo) -> bool:
    return pod.requirements.row_class is other.requirements.row_class and pod.priority == other.priority


class SchedulingQueue:
    """The scheduling queue. It is not thread-safe, and only `wait` and `flush` suspend."""

    def __init__(
        self, clock: Clock, queue_sort: Callable[[PodInfo], Any], pre_enqueue: Callable[[PodInfo], PluginStatus]
    ) -> None:
        self._clock = clock
        self._queue_sort = queue_sort
        self._pre_enqueue = pre_enqueue
        self._pods: dict[str, QueuedPod] = {}
        self._active: list[tuple[Any, int, int, QueuedPod]] = []
        self._unschedulable: dict[tuple[PodRequirements, str], dict[str, QueuedPod]] = {}
        self._interdependent: dict[tuple[PodRequirements, str], dict[str, QueuedPod]] = {}
        """The unschedulable groups that placing a pod on another node may help."""
        self._held: set[QueuedPod] = set()
        self._entries = 0
        self._sequence = 0
        self._node_changes = 0
        self._has_active = asyncio.Event()

    # -- informer events

    def add(self, pod: PodInfo) -> QueuedPod:
        """Add a pod, or update a waiting one. A change of its spec may make it schedulable."""
        queued = self._pods.get(pod.uid)
        if queued is None:
            self._sequence += 1
            queued = self._pods[pod.uid] = QueuedPod(pod, sequence=self._sequence)
            self._enter(queued)
            return queued
        old = queued.pod
        queued_place = queued.place
        changed = old.requirements is not pod.requirements or old.priority != pod.priority
        if queued_place is Place.UNSCHEDULABLE and changed:
            self._leave_unschedulable(queued)
        queued.pod = pod
        if queued_place is Place.GATED or (changed and queued_place in {Place.ACTIVE, Place.UNSCHEDULABLE}):
            self._enter(queued)
        return queued

    def delete(self, uid: str) -> None:
        """Remove a pod from the queue, if it is there."""
        queued = self._pods.pop(uid, None)
        if queued is not None:
            if queued.place is Place.UNSCHEDULABLE:
                self._leave_unschedulable(queued)
            self._held.discard(queued)
            queued.entry = -1

    def record_node_change(self) -> None:
        """Record that a node was added, removed, or changed in a way that affects scheduling."""
        self._node_changes += 1

    def get(self, uid: str) -> QueuedPod | None:
        """Return a waiting pod, or None."""
        return self._pods.get(uid)

    def pods(self) -> Iterable[QueuedPod]:
        """Return a live view of all waiting pods."""
        return self._pods.values()

    def timed(self) -> list[QueuedPod]:
        """Return the pods that `flush` examines."""
        return list(self._pods.values())

    # -- the scheduling cycle

    def pop_batch(self, limit: int) -> list[QueuedPod]:
        """Take pods off the head of the active queue as long as they are of one class and one priority."""
        batch: list[QueuedPod] = []
        while self._active and len(batch) < limit:
            _, _, entry, queued = self._active[0]
            if queued.entry == entry:
                if batch and not _same_batch(queued.pod, batch[0].pod):
                    break
                self.take(queued)
                batch.append(queued)
            heapq.heappop(self._active)
        if not self._active:
            self._has_active.clear()
        return batch

    def take(self, queued: QueuedPod) -> None:
        """Begin an attempt for a pod that is active or gated."""
        if queued.place is Place.GATED:
            queued.admitted_at = self._clock.monotonic()
        queued.place = Place.IN_FLIGHT
        queued.attempts += 1
        queued.entry = 0
        queued.rejected_by = ""

    def done(self, queued: QueuedPod) -> None:
        """Drop a pod that is bound."""
        self._held.discard(queued)
        if self._pods.get(queued.pod.uid) is queued:
            del self._pods[queued.pod.uid]

    def hold(self, queued: QueuedPod) -> None:
        """Record that a pod's binding may take long, so that it does not miss cluster events meanwhile."""
        queued.missed_events = False
        queued.since = self._clock.monotonic()
        self._held.add(queued)

    def held(self, seconds: float) -> list[QueuedPod]:
        """Return the pods that have been in their binding cycle for at least `seconds`."""
        began = self._clock.monotonic() - seconds
        return [queued for queued in self._held if queued.since <= began]

    def put_back(self, queued: QueuedPod) -> None:
        """Return a popped pod to the active queue without counting an attempt."""
        if self._pods.get(queued.pod.uid) is queued:
            queued.attempts -= 1
            self._enter(queued)

    def retry(self, queued: QueuedPod) -> None:
        """Put a pod whose attempt failed into back-off, unless it was deleted meanwhile."""
        self._held.discard(queued)
        if self._pods.get(queued.pod.uid) is queued:
            self._set_backoff(queued)
            queued.place = Place.BACKOFF
            queued.entry = 0

    def park(self, queued: QueuedPod, rejected_by: str = "", *, alone: bool = False) -> None:
        """Move a pod to the unschedulable set, unless it was deleted meanwhile. For `rejected_by`, see `QueuedPod`.

        `alone` means that each node was rejected for its own state, so placing other pods cannot help.
        """
        if queued in self._held and queued.missed_events:
            self.retry(queued)
            return
        self._held.discard(queued)
        if self._pods.get(queued.pod.uid) is queued:
            self._set_backoff(queued)
            queued.place = Place.UNSCHEDULABLE
            queued.rejected_by = rejected_by
            queued.node_changes = self._node_changes
            queued.since = self._clock.monotonic()
            self._join_unschedulable(queued)
            if not alone:
                self._interdependent[_group(queued)] = self._unschedulable[_group(queued)]

    def activate(self, uid: str) -> QueuedPod | None:
        """Move a waiting pod to the active queue and return it. Return None if it is unknown, active or in flight."""
        queued = self._pods.get(uid)
        if queued is None or queued.place in {Place.ACTIVE, Place.IN_FLIGHT}:
            return None
        if queued.place is Place.UNSCHEDULABLE:
            self._leave_unschedulable(queued)
        self._enter(queued)
        return queued

    def wake(self, may_fit: Callable[[QueuedPod], bool], *, only_placements: bool = False) -> Iterator[int]:
        """Move the unschedulable pods of each class that `may_fit` accepts, those of the highest priority first.

        Yields the number of moved pods after each class or part of one; the queue may change in between. With
        `only_placements`, pods that were parked as `alone` are left out.
        """
        for queued in self._held:
            if not queued.missed_events:
                queued.missed_events = may_fit(queued)
        groups = (self._interdependent if only_placements else self._unschedulable).values()
        for pods in sorted(groups, key=lambda pods: -next(iter(pods.values())).pod.priority):
            moved = list(pods.values()) if pods and may_fit(next(iter(pods.values()))) else []
            for start in range(0, len(moved) or 1, MOVES_PER_STEP):
                still_parked = [
                    queued for queued in moved[start : start + MOVES_PER_STEP] if pods.get(queued.pod.uid) is queued
                ]
                for queued in still_parked:
                    self.move(queued)
                yield len(still_parked)

    def awaits_events(self) -> bool:
        """Return whether any pod waits for a cluster event, or may do so after its binding cycle."""
        return bool(self._unschedulable or self._held)

    async def flush(self) -> dict[str, int]:
        """Activate pods whose back-off or unschedulable timeout has expired. Call once a second.

        Return the same counts as `statistics`, without a second pass over all pods.
        """
        counts = dict.fromkeys((str(place) for place in Place), 0)
        now = self._clock.monotonic()
        async for queued in each(self.timed(), MOVE_COST):
            if self._pods.get(queued.pod.uid) is not queued:
                continue
            if queued.place is Place.BACKOFF and queued.backoff_until <= now:
                self._enter(queued)
            elif queued.place is Place.UNSCHEDULABLE and now - queued.since >= self._timeout_seconds(queued):
                self.move(queued)
            counts[queued.place] += 1
        return counts

    @property
    def has_active(self) -> bool:
        """Whether `wait` would return at once."""
        return self._has_active.is_set()

    async def wait(self) -> None:
        """Wait until there is an active pod."""
        await self._has_active.wait()

    def statistics(self) -> dict[str, int]:
        """Return the number of pods in each sub-queue."""
        counts = dict.fromkeys((str(place) for place in Place), 0)
        for queued in self._pods.values():
            counts[queued.place] += 1
        return counts

    # -- moves

    def _timeout_seconds(self, queued: QueuedPod) -> float:
        stale = queued.node_changes != self._node_changes and not queued.rejected_by
        return STALE_REASON_SECONDS if stale else UNSCHEDULABLE_TIMEOUT_SECONDS

    def _join_unschedulable(self, queued: QueuedPod) -> None:
        self._unschedulable.setdefault(_group(queued), {})[queued.pod.uid] = queued

    def _leave_unschedulable(self, queued: QueuedPod) -> None:
        pods = self._unschedulable[_group(queued)]
        del pods[queued.pod.uid]
        if not pods:
            del self._unschedulable[_group(queued)]
            self._interdependent.pop(_group(queued), None)

    def move(self, queued: QueuedPod) -> None:
        """Move an unschedulable pod to the active queue, or into the rest of its back-off."""
        self._leave_unschedulable(queued)
        if queued.backoff_until > self._clock.monotonic():
            queued.place = Place.BACKOFF
            queued.entry = 0
        else:
            self._enter(queued)

    def _set_backoff(self, queued: QueuedPod) -> None:
        seconds = doubled(INITIAL_BACKOFF_SECONDS, times=queued.attempts - 1, max_seconds=MAX_BACKOFF_SECONDS)
        queued.backoff_until = self._clock.monotonic() + seconds

    def _enter(self, queued: QueuedPod) -> None:
        status = self._pre_enqueue(queued.pod)
        if status.code is not Code.SUCCESS:
            queued.place = Place.GATED
            queued.message = status.message
            queued.entry = 0
            return
        if queued.place is Place.GATED:
            queued.admitted_at = self._clock.monotonic()
        queued.place = Place.ACTIVE
        key = self._queue_sort(queued.pod)
        heapq.heappush(self._active, (key, queued.sequence, self._next_entry(queued), queued))
        self._has_active.set()

    def _next_entry(self, queued: QueuedPod) -> int:
        self._entries += 1
        queued.entry = self._entries
        return self._entries
