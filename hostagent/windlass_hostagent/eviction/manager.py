"""Relieves resource pressure: removes exited containers and unused images first, then evicts one pod at a time."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from windlass import Clock, Obj, RuntimeDriverError
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass_hostagent.eviction.ranking import (
    PodUsage,
    eviction_message,
    has_storage_limit,
    is_critical,
    limit_breach,
    rank,
)
from windlass_hostagent.eviction.reclaim import DiskReclaimer
from windlass_hostagent.eviction.thresholds import CONDITIONS, RESOURCES, Shortage, Threshold, shortages
from windlass_hostagent.eviction.usage import pod_usage
from windlass_hostagent.metrics import EVICTIONS
from windlass_hostagent.pod_fields import is_terminal
from windlass_hostagent.pods.steps.termination import pod_grace
from windlass_hostagent.pods.termination_reason import TerminationReason, disruption_target
from windlass_hostagent.stats.collector import StatsCollector

CHECK_SECONDS = 10.0
TRANSITION_SECONDS = 300.0
"""The kubelet's default. It keeps a condition from flapping while a signal oscillates around its threshold."""
RELEASE_SECONDS = 30.0
"""How long an evicted pod has, after its grace period, to release its resources before the next pod is evicted."""
EVICTED = "Evicted"
Fail = Callable[[str, TerminationReason], bool]
OWN_LIMIT = "ephemeralpodfs.limit"
"""The kubelet's signal for a pod that exceeds its limit of local storage."""
log = get_logger(__name__)


@dataclass(slots=True)
class Pressure:
    """The node's pressure conditions. A condition stays true for `TRANSITION_SECONDS` after its last shortage."""

    seen: dict[str, float] = field(default_factory=dict)

    def note(self, found: Sequence[Shortage], now: float) -> None:
        """Record the shortages of one check."""
        for shortage in found:
            self.seen[CONDITIONS[shortage.signal]] = now

    def conditions(self, now: float) -> dict[str, bool]:
        """Return every pressure condition of a Node."""
        return {
            kind: kind in self.seen and now - self.seen[kind] < TRANSITION_SECONDS
            for kind in ("MemoryPressure", "DiskPressure", "PIDPressure")
        }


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
        disk: DiskReclaimer,
        policy: EvictionPolicy,
        clock: Clock,
        pods: Callable[[], Sequence[Obj]],
        fail: Fail,
    ) -> None:
        self._collector = collector
        self._disk = disk
        self._policy = policy
        self._since: dict[tuple[str, float], float] = {}
        for signal in (*RESOURCES, OWN_LIMIT):
            EVICTIONS.labels(signal)  # `rate` misses the first eviction of a series that did not exist before
        self._evicted: dict[str, float] = {}
        """By uid, when each evicted pod that is still terminating should have released its resources."""
        self._clock = clock
        self._pods = pods
        self._fail = fail
        self.pressure = Pressure()

    async def run(self) -> None:
        """Check until cancelled."""
        while True:
            try:
                await self.check()
            except (RuntimeDriverError, TimeoutError, OSError) as error:
                log.warning("eviction_check_failed", error=str(error) or "no response")
            await housekeeping(self._clock).sleep(CHECK_SECONDS)

    async def check(self) -> None:
        """Evict the pods that exceed their own limits, or else one pod for a shortage that cleanup cannot resolve."""
        sample = self._collector.latest
        if sample is None:
            return
        found = shortages(sample, [*self._policy.hard, *self._policy.soft])
        self.pressure.note(found, self._clock.monotonic())
        # Sampling every pod and adding up its usage is most of a check's cost.
        is_usage_needed = found or any(map(has_storage_limit, self._pods()))
        usage = await self._usage() if is_usage_needed else {}
        live = {p["metadata"]["uid"]: p for p in self._pods() if not is_terminal(p)}
        self._evicted = {uid: due for uid, due in self._evicted.items() if uid in live}
        running = [pod for uid, pod in live.items() if uid not in self._evicted and not is_critical(pod)]
        for pod in running:
            used = usage.get(pod["metadata"]["uid"])
            if used:
                breach = limit_breach(pod, used)
                if breach:
                    # No DisruptionTarget: a Job would retry for free a pod that fails by its own fault.
                    self._evict(pod, TerminationReason(EVICTED, breach, grace_seconds=0.0))
                    EVICTIONS.labels(OWN_LIMIT).inc()
        due = self._due(found)
        # The shortage may end once an evicted pod has released its resources.
        if any(self._clock.monotonic() < at for at in self._evicted.values()):
            return
        is_freed = False
        for shortage in due:
            if shortage.resource == "ephemeral-storage":
                missing = shortage.floor - shortage.available
                is_freed = is_freed or await self._disk.reclaim(missing, self._pods())
                if is_freed:
                    continue  # also for other thresholds of the disk: all are measured again first
            self._evict_one(shortage, running, usage)
            return

    async def _usage(self) -> dict[str, PodUsage]:
        summary = await self._collector.summary()
        return pod_usage(summary, self._collector.containers())

    def _due(self, found: Sequence[Shortage]) -> list[Shortage]:
        """Return the shortages that have outlasted their grace period, and forget those that are resolved."""
        now = self._clock.monotonic()
        self._since = {key: self._since.get(key, now) for key in ((s.signal, s.grace_seconds) for s in found)}
        return [s for s in found if now - self._since[s.signal, s.grace_seconds] >= s.grace_seconds]

    def _evict_one(self, shortage: Shortage, pods: Sequence[Obj], usage: Mapping[str, PodUsage]) -> None:
        ranked = rank(pods, usage, shortage.resource)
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
        soft = shortage.grace_seconds > 0
        grace = min(pod_grace(pod), self._policy.max_pod_grace_seconds) if soft else 0.0
        self._evict(pod, TerminationReason(EVICTED, message, grace, conditions=(disruption_target(message),)))
        EVICTIONS.labels(shortage.signal).inc()

    def _evict(self, pod: Obj, cause: TerminationReason) -> None:
        meta = pod["metadata"]
        log.warning("pod_evicted", namespace=meta["namespace"], pod=meta["name"], why=cause.message)
        self._evicted[meta["uid"]] = self._clock.monotonic() + (cause.grace_seconds or 0.0) + RELEASE_SECONDS
        self._fail(meta["uid"], cause)
