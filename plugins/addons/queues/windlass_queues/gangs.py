"""What the planner reads and returns. Times are seconds since the epoch."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import count
from typing import NamedTuple

from windlass.plugin.interfaces.cluster_view import Placement, PodInfo
from windlass_queues.amounts import Amounts, describe, needs_of
from windlass_queues.jobs import shape_of
from windlass_queues.names import Reason

Key = tuple[str, str]
"""A node, Queue or ResourceQuota, and one of its resources. The last two are named as in messages."""
_COPIES = count()


@dataclass(frozen=True, slots=True)
class Queue:
    """A Queue's rules and history. `promoted` is the UID of the Job that goes first because it has waited too long."""

    guaranteed: Mapping[str, int] = field(default_factory=dict)
    weight: int = 1
    preempts_own: bool = False
    recent_use: Mapping[str, float] = field(default_factory=dict)
    promoted: str = ""

    def guarantees(self, used: Amounts, demand: Amounts) -> bool:
        """Return whether a demand is for guaranteed resources, and fits into what `used` leaves of them."""
        wanted = [name for name in self.guaranteed if demand[name]]
        return bool(wanted) and all(used[name] + demand[name] <= self.guaranteed[name] for name in wanted)


class Wait(NamedTuple):
    """Why a gang does not run."""

    reason: Reason
    message: str
    is_behind_reserved_nodes: bool = False
    """Whether a wait for its turn is due to a reservation of nodes, and not to that of a limit."""


class StopCause(NamedTuple):
    """Why pods are deleted. The message is empty for a pod that never ran."""

    message: str = ""
    is_preemption: bool = False


@dataclass(eq=False)
class Gang:
    """Pods that start and stop together: those of a Job, or one independent pod."""

    uid: str
    """The UID of the Job, or of a pod that is queued by itself."""
    queue: str
    """Empty for running pods that may not use their Queue, which nothing guarantees."""
    existing: Sequence[PodInfo]
    size: int
    model: PodInfo | None = None
    """Stands for the pods that do not exist yet."""
    amounts: Amounts = field(default_factory=Amounts)
    charges: Mapping[Key, int] = field(default_factory=dict)
    """What it counts against the Queue's limit and against ResourceQuotas."""
    priority: int = 0
    arrival: tuple[float, int] = (0.0, 0)
    """Its creation, and its order within that second."""
    seconds: float = math.inf
    """For how long it runs at most."""
    repeats: int = 1
    """How many such gangs wait. Only a sweep has several."""
    is_held: bool = False
    """Whether its earlier pods still terminate. It takes its turn, but must not run beside them."""
    is_supplied: bool = False
    """Whether a DeviceClass provides one of its resources, so that a node may have more than is allocatable."""

    @cached_property
    def samples(self) -> Sequence[PodInfo]:
        """The existing pods, and the model if some are missing."""
        return [*self.existing, self.model] if self.model and len(self.existing) < self.size else self.existing

    def pods(self) -> list[PodInfo]:
        """Return the pods to place. Each call gives the missing ones new UIDs."""
        model = self.model
        if model is None:
            return list(self.existing)
        missing = range(self.size - len(self.existing))
        return [*self.existing, *(replace(model, uid=f"{self.uid}/{next(_COPIES)}") for _ in missing)]

    @cached_property
    def needs(self) -> dict[str, int]:
        """The most that one pod takes from its node."""
        needs = needs_of(self.samples[0])
        for pod in self.samples[1:]:
            needs |= {name: need for name, need in needs_of(pod).items() if need > needs.get(name, 0)}
        return needs

    @cached_property
    def has_rules(self) -> bool:
        """Whether more than their requests decides beside which other pods its pods fit."""
        return any(
            rules.host_ports
            or rules.topology_spread_constraints
            or rules.neighbour.pod_affinity
            or rules.neighbour.pod_anti_affinity
            for rules in (pod.requirements for pod in self.samples)
        )

    @cached_property
    def has_shares(self) -> bool:
        """Whether a pod needs only a part of a device."""
        return any(pod.requirements.device_share for pod in self.samples)

    @cached_property
    def has_claims(self) -> bool:
        """Whether its placement depends on volumes or ResourceClaims."""
        if self.is_supplied:
            return True
        return any(pod.requirements.claims or pod.obj["spec"].get("resourceClaims") for pod in self.samples)

    @cached_property
    def is_countable(self) -> bool:
        """Whether every pod takes exactly `needs`, so that division shows how many fit on a node at most."""
        if self.has_shares or self.is_supplied:
            return False
        requests = self.samples[0].requirements.requests
        return all(pod.requirements.requests == requests for pod in self.samples)

    @cached_property
    def is_endless(self) -> bool:
        """Whether it is a server, for whose end nothing should wait."""
        return self.seconds == math.inf and self.samples[0].obj["spec"].get("restartPolicy") == "Always"

    @property
    def may_preempt(self) -> bool:
        """Whether its priority class lets it preempt lower priorities."""
        return bool(self.samples[0].obj["spec"].get("preemptionPolicy") != "Never")

    @cached_property
    def capacity_wait(self) -> Wait:
        """The wait while it does not fit."""
        return Wait(Reason.CAPACITY, f"waits for {describe(self.amounts) or 'free nodes'}")

    @cached_property
    def shape(self) -> str:
        """Equal for gangs that fit in the same places."""
        return f"{self.size} {sorted(set(map(shape_of, self.samples)))}"

    @cached_property
    def line(self) -> str:
        """Equal for waiting gangs that differ only in their arrival and their deadline."""
        rank = self.priority, self.may_preempt, self.is_held
        return f"{self.queue} {rank} {self.amounts.items()} {self.charges} {self.shape}"


@dataclass(eq=False)
class Slot:
    """Capacity that a gang uses, or that is reserved for it, from `start` until `end` at the latest."""

    gang: Gang
    placements: Sequence[Placement]
    start: float
    end: float

    @cached_property
    def node_names(self) -> list[str]:
        """The nodes of the pods, in order."""
        return sorted({placement.node_name for placement in self.placements})

    @cached_property
    def holds(self) -> dict[Key, int]:
        """What it takes from its nodes and from the limits."""
        holds = dict(self.gang.charges)
        for pod, node_name in self.placements:
            for resource, amount in needs_of(pod).items():
                holds[node_name, resource] = holds.get((node_name, resource), 0) + amount
        return holds


class Repair(NamedTuple):
    """The pods that a running gang lacks. If they cannot start and `may_stop`, the gang holds its nodes in vain."""

    running: Slot
    missing: Gang
    may_stop: bool


@dataclass(slots=True)
class Plan:
    """What to start and to stop, and why. `waits` are by UID, and those of the gangs behind them by line."""

    start: list[Slot] = field(default_factory=list)
    stop: dict[Slot, StopCause] = field(default_factory=dict)
    waits: dict[str, Wait] = field(default_factory=dict)
    reserved: list[Slot] = field(default_factory=list)
    wanted_nodes: set[str] = field(default_factory=set)
    """The nodes that could run work that waits within its guarantee."""

    def wait_of(self, gang: Gang) -> Wait | None:
        """Return what a gang of the backlog waits for."""
        return self.waits.get(gang.uid) or self.waits.get(gang.line)
