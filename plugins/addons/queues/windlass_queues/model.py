"""What the planner reads and returns. Times are seconds since the epoch."""

import math
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from windlass.plugin.interfaces.cluster_view import Placement, PodInfo
from windlass_queues.amounts import Amounts, demand_of, exceeded
from windlass_queues.names import Reason


@dataclass(frozen=True, slots=True)
class Queue:
    """A Queue's rules and history. `promoted` is the UID of the Job that goes first because it has waited too long."""

    guaranteed: Mapping[str, int] = field(default_factory=dict)
    limit: Mapping[str, int] = field(default_factory=dict)
    weight: int = 1
    recent_use: Mapping[str, float] = field(default_factory=dict)
    promoted: str = ""

    def guarantees(self, used: Amounts, demand: Amounts) -> bool:
        """Return whether a demand is for guaranteed resources, and fits into what `used` leaves of them."""
        return any(demand[name] for name in self.guaranteed) and not exceeded(self.guaranteed, used, demand)


class Wait(NamedTuple):
    """Why a gang does not run."""

    reason: Reason
    message: str


@dataclass(frozen=True, eq=False)
class Gang:
    """A Job and its pods. It runs if some are `placed`."""

    uid: str
    queue: str
    size: int
    """How many pods the Job should have."""
    created: float
    sequence: int = 0
    """The order of Jobs that were created in the same second."""
    priority: int = 0
    deadline_seconds: float = math.inf
    started: float = 0.0
    """When its deadline began to count, or the present if it does not run."""
    pending: Sequence[PodInfo] = ()
    placed: Sequence[Placement] = ()
    leaving: Sequence[Placement] = ()
    """Pods that terminate, and still use their nodes."""
    has_succeeded_pods: bool = False
    obstacle: Wait | None = None
    """Why none of the pending pods may start, whatever capacity is free."""
    shape: Hashable = field(default_factory=object)
    """Equal for gangs whose pending pods fit in the same places."""

    @cached_property
    def demand(self) -> Amounts:
        """What the pending pods request."""
        return demand_of(self.pending)

    @cached_property
    def used(self) -> Amounts:
        """What the pods on nodes request."""
        return demand_of(placement.pod for placement in (*self.placed, *self.leaving))

    @property
    def arrival(self) -> tuple[float, int]:
        """The key for first come, first served."""
        return self.created, self.sequence


@dataclass(slots=True)
class Plan:
    """The gangs to start and to stop, and those that wait, each in order. A stop has a message."""

    start: dict[Gang, Sequence[Placement]] = field(default_factory=dict)
    stop: dict[Gang, str] = field(default_factory=dict)
    wait: dict[Gang, Wait] = field(default_factory=dict)
