"""Evicts the pods that exceed their own limits, and one pod at a time while memory or process IDs are short."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from windlass import Clock, Obj
from windlass.logs import get_logger
from windlass_hostagent.eviction.evictor import Evictor, Fail, keep_checking
from windlass_hostagent.eviction.pressure import DISK_PRESSURE, GracePeriods, Pressure
from windlass_hostagent.eviction.ranking import PodUsage, eviction_message, has_storage_limit, limit_breach, rank
from windlass_hostagent.eviction.suspects import suspects, within_cgroup
from windlass_hostagent.eviction.thresholds import CONDITIONS, Shortage, Threshold, shortages
from windlass_hostagent.eviction.usage import pod_usage
from windlass_hostagent.stats.collector import StatsCollector
from windlass_hostagent.stats.sample import MemorySample, NodeSample

log = get_logger(__name__)


class MemorySource(Protocol):
    """What eviction needs of `windlass_hostagent.confinement.keeper.LimitKeeper`."""

    def node_memory(self) -> MemorySample | None:
        """Measure the memory that the pods draw on. Return None if no pod has a cgroup."""

    async def memory_by_pod(self) -> dict[str, int]:
        """Measure what each pod has that the kernel cannot reclaim, by uid."""


@dataclass(frozen=True, slots=True)
class EvictionPolicy:
    """`hard` thresholds evict at once. `soft` ones evict after their grace period, and let the pod shut down.

    A pod then gets its own grace period, but at most `max_pod_grace_seconds`.
    """

    hard: Sequence[Threshold]
    soft: Sequence[Threshold] = ()
    max_pod_grace_seconds: float = 0.0


class EvictionManager:
    """Checks the node's stats. `pods` returns the node's pods, and `fail(uid, cause)` terminates one."""

    def __init__(
        self,
        *,
        collector: StatsCollector,
        policy: EvictionPolicy,
        clock: Clock,
        pods: Callable[[], Sequence[Obj]],
        fail: Fail,
        limits: MemorySource | None = None,
    ) -> None:
        self._limits = limits
        self._collector = collector
        self._thresholds = [t for t in (*policy.hard, *policy.soft) if CONDITIONS[t.signal] != DISK_PRESSURE]
        self._grace_periods = GracePeriods(clock)
        self._evictor = Evictor(policy.max_pod_grace_seconds, clock, pods, fail)
        self._clock = clock
        self._pods = pods
        self.pressure = Pressure()

    async def run(self) -> None:
        """Check until cancelled."""
        await keep_checking(self.check, self._clock)

    async def check(self) -> None:
        """Evict the pods that exceed their own limits, or else one pod for a shortage."""
        sample = self._collector.latest
        if sample is None:
            return
        found = self._shortages(sample)
        self.pressure.note(found, self._clock.monotonic())
        # Sampling every pod and adding up its usage is most of a check's cost.
        is_usage_needed = found or any(map(has_storage_limit, self._pods()))
        usage = await self._usage() if is_usage_needed else {}
        for pod in self._evictor.evictable():
            used = usage.get(pod["metadata"]["uid"])
            breach = limit_breach(pod, used) if used else ""
            if breach:
                self._evictor.evict_for_own_limit(pod, breach)
        due = self._grace_periods.due(found)
        if due and not self._evictor.is_waiting():
            self._evict_one(due[0], usage)

    def _shortages(self, sample: NodeSample) -> list[Shortage]:
        """Measure the memory again: since the sample, the kernel may have killed the pod that took it."""
        memory = self._limits.node_memory() if self._limits else None
        if memory is None:
            return shortages(sample, self._thresholds)
        thresholds = self._thresholds
        if memory.total < sample.memory.total:
            thresholds = [within_cgroup(threshold, memory.total) for threshold in thresholds]
        return shortages(replace(sample, memory=memory), thresholds)

    async def _usage(self) -> dict[str, PodUsage]:
        summary = await self._collector.summary()
        usage = pod_usage(summary, self._collector.containers())
        current = await self._limits.memory_by_pod() if self._limits else {}
        return usage | {uid: replace(usage.get(uid, PodUsage()), memory=used) for uid, used in current.items()}

    def _evict_one(self, shortage: Shortage, usage: Mapping[str, PodUsage]) -> None:
        ranked = rank(suspects(self._evictor.evictable(), usage, shortage.resource), usage, shortage.resource)
        if not ranked:
            log.warning("nothing_to_evict", signal=shortage.signal, available=shortage.available)
            return
        pod = ranked[0]
        used = usage.get(pod["metadata"]["uid"])
        message = (
            eviction_message(pod, used, shortage.resource, shortage.available, shortage.floor)
            if used
            else f"The node was low on resource: {shortage.resource}. "
        )
        self._evictor.evict_for(shortage, pod, message)
