"""Evicts pods, and remembers those that have yet to release their resources."""

from collections.abc import Awaitable, Callable, Sequence

from windlass import Clock, Obj, RuntimeDriverError
from windlass.apimachinery.meta import is_terminal
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass_hostagent.eviction.ranking import is_critical
from windlass_hostagent.eviction.thresholds import RESOURCES, Shortage
from windlass_hostagent.metrics import EVICTIONS
from windlass_hostagent.pods.steps.termination import pod_grace
from windlass_hostagent.pods.termination_reason import TerminationReason, disruption_target

CHECK_SECONDS = 10.0
RELEASE_SECONDS = 30.0
"""How long an evicted pod has, after its grace period, to release its resources before the next pod is evicted."""
EVICTED = "Evicted"
Fail = Callable[[str, TerminationReason], bool]
OWN_LIMIT = "ephemeralpodfs.limit"
"""The kubelet's signal for a pod that exceeds its limit of local storage."""
log = get_logger(__name__)


async def keep_checking(check: Callable[[], Awaitable[None]], clock: Clock) -> None:
    """Repeat a check until cancelled."""
    while True:
        try:
            await check()
        except (RuntimeDriverError, TimeoutError, OSError) as error:
            log.warning("eviction_check_failed", error=str(error) or "no response")
        await housekeeping(clock).sleep(CHECK_SECONDS)


class Evictor:
    """`pods` returns the node's pods, and `fail(uid, cause)` terminates one."""

    def __init__(self, max_grace_seconds: float, clock: Clock, pods: Callable[[], Sequence[Obj]], fail: Fail) -> None:
        for signal in (*RESOURCES, OWN_LIMIT):
            EVICTIONS.labels(signal)  # `rate` misses the first eviction of a series that did not exist before
        self._max_grace_seconds = max_grace_seconds
        self._clock = clock
        self._pods = pods
        self._fail = fail
        self._evicted: dict[str, float] = {}
        """By uid, when each evicted pod that is still terminating should have released its resources."""

    def _terminating(self) -> dict[str, float]:
        if self._evicted:
            live = {pod["metadata"]["uid"] for pod in self._pods() if not is_terminal(pod)}
            self._evicted = {uid: due for uid, due in self._evicted.items() if uid in live}
        return self._evicted

    def is_terminating(self, uid: str) -> bool:
        """Return whether a pod was evicted, and has not ended yet."""
        return uid in self._terminating()

    def is_waiting(self) -> bool:
        """Return whether an evicted pod may be about to end the shortage."""
        return any(self._clock.monotonic() < due for due in self._terminating().values())

    def evictable(self) -> list[Obj]:
        """Return the pods that can still be evicted."""
        terminating = self._terminating()
        running = (pod for pod in self._pods() if not is_terminal(pod) and not is_critical(pod))
        return [pod for pod in running if pod["metadata"]["uid"] not in terminating]

    def evict_for(self, shortage: Shortage, pod: Obj, message: str) -> None:
        """Evict a pod because of a shortage of the node."""
        is_soft = shortage.grace_seconds > 0
        grace = min(pod_grace(pod), self._max_grace_seconds) if is_soft else 0.0
        cause = TerminationReason(EVICTED, message, grace, conditions=(disruption_target(message),))
        self._evict(pod, cause, shortage.signal)

    def evict_for_own_limit(self, pod: Obj, message: str) -> None:
        """Evict a pod without DisruptionTarget: a Job would retry for free a pod that fails by its own fault."""
        self._evict(pod, TerminationReason(EVICTED, message, grace_seconds=0.0), OWN_LIMIT)

    def _evict(self, pod: Obj, cause: TerminationReason, signal: str) -> None:
        meta = pod["metadata"]
        log.warning("pod_evicted", namespace=meta["namespace"], pod=meta["name"], why=cause.message)
        self._evicted[meta["uid"]] = self._clock.monotonic() + (cause.grace_seconds or 0.0) + RELEASE_SECONDS
        self._fail(meta["uid"], cause)
        EVICTIONS.labels(signal).inc()
