"""A queued Job or pod: what the dispatcher remembers of it.

A gang that may start first gets `nominated` nodes. It counts as running from then on, while the Job controller creates
its pods. A real pod can differ from the model, for example by its ResourceClaims. The Job then keeps its pods while it
waits, and the plan uses them.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field

from windlass import ObjView
from windlass.backoff import doubled
from windlass.plugin.interfaces.cluster_view import Placement, PodInfo
from windlass_kinds.objects.workloads import admitted_pods
from windlass_queues import jobs
from windlass_queues.gangs import Gang, Repair, Slot, StopCause, Wait
from windlass_queues.names import is_gang


@dataclass(slots=True)
class Reading:
    """A workload at one moment. It must be read again at the time `due`, even if nothing changes."""

    queue: str = ""
    pending: Sequence[PodInfo] = ()
    placed: Sequence[Placement] = ()
    running: Sequence[Slot] = ()
    leaving: Sequence[Slot] = ()
    stuck: int = 0
    """How many pods have been terminating for so long that they are treated like pods outside all Queues."""
    waiting: Gang | None = None
    repair: Repair | None = None
    obstacle: Wait | None = None
    """Why no pod may start, whatever capacity is free."""
    stopping: Wait | None = None
    """Why a gang's pods are to be deleted. It keeps its turn meanwhile."""
    keeps_pods: bool = False
    """Whether the pending pods stay while they wait."""
    due: float = math.inf

    def facts(self) -> object:
        """Return what a plan depends on. Binding nominated pods changes none of it."""
        running = sorted((slot.gang.seconds, sorted(slot.holds.items())) for slot in self.running)
        gang = self.repair.missing if self.repair else self.waiting
        wanted = gang and (gang.line, gang.repeats, gang.seconds, self.repair and self.repair.may_stop)
        return running, [len(slot.placements) for slot in self.leaving], wanted


@dataclass(slots=True, eq=False)
class Workload:
    """A Job in a Queue, or another pod in one. `sequence` orders those that were created in the same second."""

    obj: ObjView
    is_job: bool
    sequence: int
    reading: Reading = field(default_factory=Reading)
    model: PodInfo | None = None
    nominated: list[Placement] = field(default_factory=list)
    nominated_at: float = 0.0
    is_dormant: bool = False
    """Whether nominated pods did not come, as in the Job's own back-off. It takes no turn until one does."""
    to_delete: dict[str, StopCause] = field(default_factory=dict)
    """Why each of these pods is to be deleted, by UID."""
    overdue: list[ObjView] = field(default_factory=list)
    """A member's leaving pods whose grace period is to be limited, because guaranteed work waits."""
    backoff: Wait | None = None
    retry_at: float = 0.0
    attempts: int = 0
    message: str = ""
    """What its pending pods show."""

    @property
    def uid(self) -> str:
        """The object's UID."""
        return str(self.obj["metadata"]["uid"])

    @property
    def is_gang(self) -> bool:
        """Whether it is a Job whose pods start and stop together."""
        return self.is_job and is_gang(self.obj)

    @property
    def charges_quota(self) -> bool:
        """Whether a plan must check ResourceQuotas for it. Pods that exist while they wait have passed them."""
        return self.is_job and not self.reading.keeps_pods

    def back_off(self, wait: Wait, now: float, first_seconds: float, max_seconds: float) -> None:
        """Start no pod for a time that doubles with each attempt."""
        self.backoff = wait
        self.retry_at = now + doubled(first_seconds, times=self.attempts, max_seconds=max_seconds)
        self.attempts += 1

    def stop(self, placements: Sequence[Placement], cause: StopCause) -> None:
        """Give up running or nominated pods. A gang loses all."""
        uids = {pod.uid for pod, _ in placements}
        self.nominated = (
            [] if self.is_gang else [placement for placement in self.nominated if placement.pod.uid not in uids]
        )
        self.to_delete |= {pod.uid: cause for pod, _ in self.reading.placed if self.is_gang or pod.uid in uids}

    def wanted_pods(self) -> int:
        """Return up to how many pods the Job controller should create."""
        reading = self.reading
        is_waiting = reading.waiting or reading.obstacle or reading.stopping
        has_started = reading.running or (jobs.is_admitted(self.obj) and not is_waiting)
        if self.is_gang and (has_started or self.is_dormant):
            return int(self.obj["spec"].get("parallelism", 1))
        if self.is_dormant:  # only a new pod ends that state, so the controller must be allowed to create one
            return max(admitted_pods(self.obj) or 0, len(reading.placed) + 1)
        kept = len(reading.pending) if reading.keeps_pods else 0
        return len(reading.placed) + max(len(self.nominated), kept)
