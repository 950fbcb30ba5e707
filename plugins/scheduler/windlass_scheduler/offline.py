"""Run the scheduler without a cluster, on a client and a clock that the caller controls."""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from windlass import Clock, Obj
from windlass.client import Client, InformerFactory
from windlass.errors import PluginError
from windlass.plugin.interfaces.scheduler import Code, PluginStatus, SchedulerPluginRegistration
from windlass_scheduler.default_preemption import DefaultPreemption
from windlass_scheduler.framework.backlog import BacklogQueue
from windlass_scheduler.framework.binding import PERMIT_TIMEOUT_SECONDS
from windlass_scheduler.framework.cache.podinfo import DEFAULT_SCHEDULER_NAME, PodParser
from windlass_scheduler.framework.diagnosis import Diagnosis
from windlass_scheduler.framework.loop import FLUSH_SECONDS, Scheduler
from windlass_scheduler.framework.profiles import merged_sections
from windlass_scheduler.framework.queue import UNSCHEDULABLE_TIMEOUT_SECONDS, Place, QueuedPod
from windlass_scheduler.node_affinity import NodeAffinity
from windlass_scheduler.node_resources import NodeResourcesFit
from windlass_scheduler.node_unschedulable import NodeUnschedulable
from windlass_scheduler.taint_toleration import TaintToleration

__all__ = ["DEFAULT_SCHEDULER_NAME", "PERMIT_TIMEOUT_SECONDS", "OfflineScheduler", "merged_sections"]


class _NoRecorder:
    def event(self, *_: Any) -> None:
        """Drop an Event."""


class _UntimedScheduler(Scheduler):
    is_offline = True
    has_started = False
    queue_class = BacklogQueue
    queue: BacklogQueue

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.table.followers.append(self.queue)
        (self._profile,) = self.profiles.all()
        plugins = self._profile.framework.plugins
        self._predictable = frozenset(loaded.name for loaded in plugins if _is_predictable(loaded.plugin))
        self._unshelved: tuple[QueuedPod, int] | None = None
        """The pod that was unshelved last, and its entry in the active queue."""

    def schedule_batch(self) -> int:
        taken = super().schedule_batch()
        self._unshelve()
        return taken

    def _wake_pods(self) -> None:
        super()._wake_pods()
        self._unshelve()

    def _unshelve(self) -> None:
        """Activate one pod at a time, since it may take what the next needs. Only a `queue_sort` must see them all."""
        if self._unshelved and self._unshelved[0].entry == self._unshelved[1]:
            return
        for queued in self.queue.unshelve(self.table):
            has_victims = any(priority < queued.pod.priority for priority in self.table.placements.priorities)
            if has_victims and not self._profile.planner.fits_any(queued.pod, None):
                continue  # its periodic retry may preempt
            self.queue.move(queued)
            if queued.place is Place.ACTIVE and not self._profile.framework.sorter_name:
                self._unshelved = queued, queued.entry
                return

    def _unschedulable(self, queued: QueuedPod, diagnosis: Diagnosis) -> None:
        super()._unschedulable(queued, diagnosis)
        if queued.place is not Place.UNSCHEDULABLE or self._may_preempt(queued.pod, diagnosis):
            return
        harmless = self._predictable | self._profile.planner.skipped(queued.pod)
        if self._predictable.issuperset(diagnosis.rejecters) and not self._profile.framework.has(
            "post_filter", harmless
        ):
            self.queue.shelve(queued, diagnosis.candidates)

    async def _tick(self) -> None:
        self.has_started = True

    async def flush(self) -> None:
        await self.queue.flush()
        self._prune_nominations()

    def _reject(self, queued: QueuedPod, status: PluginStatus) -> None:
        if status.code is Code.ERROR and status.plugin:
            raise PluginError(f"scheduler plugin {status.plugin!r} returned an error: {status.message}")
        super()._reject(queued, status)


class OfflineScheduler:
    """The production scheduler without Events and without its timer, which is too slow for a trace of months.

    The caller runs `informers` and `run`, and calls `flush` when the clock reaches `next_flush`. `config` is the
    section `windlass-scheduler`, without `profiles`. Times are seconds on `clock.monotonic`.
    """

    def __init__(
        self,
        client: Client,
        informers: InformerFactory,
        clock: Clock,
        registrations: Sequence[SchedulerPluginRegistration],
        config: Mapping[str, Any],
    ) -> None:
        recorder: Any = _NoRecorder()
        self._clock = clock
        self._flushed_at = -math.inf
        self._scheduler = _UntimedScheduler(
            client, informers, recorder, clock=clock, registrations=registrations, config=config
        )

    @property
    def has_started(self) -> bool:
        """Whether the `start` of every plugin has returned."""
        return self._scheduler.has_started

    async def run(self) -> None:
        """Schedule pods until cancelled. A plugin's error status is not retried, but raised as a PluginError."""
        await self._scheduler.run()

    def expect(self, pods: Iterable[Obj]) -> None:
        """Give the future pods to the plugins that have `expect_pods`. Without such a plugin, `pods` is not read."""
        (profile,) = self._scheduler.profiles.all()
        if profile.framework.has("expect_pods"):
            parser = PodParser(profile.framework.equivalence_keys, lambda _pod: profile.framework.has("choose_device"))
            profile.framework.expect_pods([parser.parse(pod) for pod in pods])

    def is_undecided(self, uids: Iterable[str]) -> bool:
        """Return whether one of these pods is neither bound nor unschedulable, for example because `permit` waits."""
        waiting = filter(None, map(self._scheduler.queue.get, uids))
        return any(queued.place is not Place.UNSCHEDULABLE for queued in waiting)

    def next_flush(self, changed_at: float) -> float:
        """Return when a live scheduler would next retry a pod, or infinity.

        A bound pod last changed at `changed_at`.
        """
        due = min((_retry_time(queued, changed_at) for queued in self._scheduler.queue.timed()), default=math.inf)
        if due == math.inf:
            return due
        return math.ceil(max(due, self._clock.monotonic(), self._flushed_at + FLUSH_SECONDS))

    async def flush(self) -> None:
        """Retry the pods that are due."""
        self._flushed_at = self._clock.monotonic()
        await self._scheduler.flush()


def _is_predictable(plugin: Any) -> bool:
    """Return whether a plugin's rejection holds until a node changes or has the resources that the pod requests."""
    if type(plugin) is NodeResourcesFit:
        return not plugin.ignored
    return type(plugin) in {NodeAffinity, NodeUnschedulable, TaintToleration, DefaultPreemption}


def _retry_time(queued: QueuedPod, changed_at: float) -> float:
    if queued.place is Place.BACKOFF:
        return queued.backoff_until
    if queued.place is not Place.UNSCHEDULABLE or queued.since > changed_at:
        return math.inf  # the periodic retry would find the same cluster as the last attempt
    periods = max(1, math.ceil((changed_at - queued.since) / UNSCHEDULABLE_TIMEOUT_SECONDS))
    return queued.since + periods * UNSCHEDULABLE_TIMEOUT_SECONDS
