"""Decides how many machines to start and which are not needed, in one trial of the running scheduler.

Each pod goes to a node that is in the trial already, or else a machine is added for it. Machines that are starting
are added in the same way, one at a time and before any new one. So the next plan packs the pods as this one did, and
asks for no further machine. The functions here never wait, as `Simulation` requires.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from itertools import count
from typing import NamedTuple, Self

from windlass import Obj, ObjView
from windlass.plugin.interfaces.cluster_view import Placement, PodInfo, Simulation
from windlass_pools.demand import Key, Work
from windlass_pools.mismatches import Mismatch, Prospect

MAX_PLACEMENTS = 600
"""A plan blocks the manager's event loop. Work beyond this number is planned when earlier work has started."""


class Wait(NamedTuple):
    """Why work waits: the fields of its condition `NodeExpected`."""

    is_expected: bool
    reason: str
    message: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Offer:
    """What a pool can add: `starting` machines, and up to `room` new ones. `closed` explains why there are no more.

    `empty` has the machines that should equal a new one, with the number of further pods that each takes while only
    DaemonSets use it. `misfits` has the work that has not fitted on such a machine, with its name.
    `differences` has, by such a name, in what the machine falls short of the spec.
    """

    pool: str
    expected_node: Callable[[str], Obj]
    starting: int
    room: int
    maximum: int
    closed: Wait
    empty: Mapping[str, int] = field(default_factory=dict)
    misfits: Mapping[str, str] = field(default_factory=dict)
    differences: Mapping[str, str] = field(default_factory=dict)


@dataclass(slots=True)
class Plan:
    """`new` counts the machines to start by pool, and `waits` is by the UID of the work."""

    new: Counter[str] = field(default_factory=Counter)
    waits: dict[str, Wait] = field(default_factory=dict)
    misfits: dict[tuple[str, str], str] = field(default_factory=dict)
    """By pool and work, an empty machine on which the work does not fit, although the pool's spec promises that."""
    needed: dict[str, str] = field(default_factory=dict)
    """Why each of these nodes is needed."""


class Planner:
    """One plan. Use it as a context manager, at whose end the scheduler is as it was."""

    def __init__(
        self, simulation: Simulation, offers: Sequence[Offer], daemons: Sequence[ObjView], nodes: Sequence[ObjView]
    ) -> None:
        self.plan = Plan()
        self._simulation = simulation
        self._offers = offers
        self._daemons = [pod for pod in map(self._read, daemons) if pod]
        self._nodes = nodes
        self._prospects: dict[str, Prospect] = {}
        self._trials = ExitStack()
        self._added: dict[str, Offer] = {}
        self._numbers = count()
        self._placements = 0
        self._failed: dict[Hashable, Wait | None] = {}
        self._leaving: dict[str, int] = {}

    def __enter__(self) -> Self:
        """Begin the trial."""
        self._trials.enter_context(self._simulation.trial())
        return self

    def __exit__(self, *_: object) -> None:
        """Undo the trial."""
        self._trials.close()

    # -- growing

    def place_all(self, work: Sequence[Work], allowances: Mapping[Key, int]) -> None:
        """Find nodes for the work in its order, and record the machines that this takes."""
        left = Counter(allowances)
        for one in work:
            for _ in range(one.repeats):
                is_allowed = all(amount <= left[key] for key, amount in one.charges.items())
                if not is_allowed or not self._place_gang(one):
                    break
                left.subtract(one.charges)
        for offer in self._offers:
            self.plan.new[offer.pool] = max(0, self._count(offer) - offer.starting)

    def _place_gang(self, work: Work) -> bool:
        """Place all pods of a gang, or none. Machines for a part of it would cost money and run nothing."""
        pods = self._waiting_pods(work)
        if not pods:
            return False
        shape = pods[0].requirements, len(pods)
        if shape not in self._failed and self._placements < MAX_PLACEMENTS:
            added_before = dict(self._added)
            with ExitStack() as attempt:
                attempt.enter_context(self._simulation.trial())
                nodes = self._place_each(work, pods, attempt)
                if isinstance(nodes, list):
                    self._trials.push(attempt.pop_all())
                    self._record(work, nodes)
                    return True
            self._added = added_before
            self._failed[shape] = self._explain(pods, nodes)
        wait = self._failed.get(shape)
        if wait:
            self.plan.waits.setdefault(work.uid, wait)
        return False

    def _explain(self, pods: Sequence[PodInfo], wait: Wait | None) -> Wait | None:
        """Return why a gang was not placed. `wait` is the obstacle of a pool that suits it."""
        if wait and wait.reason != "PoolFull":
            return wait
        mismatch = Mismatch(pods[0].obj, list(self._prospects.values()), self._nodes)
        if wait:
            is_hopeless = mismatch.most_pods() < len(pods)
            return wait._replace(reason="PoolTooSmall") if is_hopeless else wait
        lacks = mismatch.describe()
        reason = "NoPoolFits" if mismatch.needs_pool else "NoPoolHelps"
        return Wait(is_expected=False, reason=reason, message=f"fits no pool: {lacks}") if lacks else None

    def _waiting_pods(self, work: Work) -> list[PodInfo]:
        """Return the pods without those that the scheduler has just placed, or that are another scheduler's."""
        if work.is_model:
            model = self._read(work.pods[0])
            return [self._copy(model) for _ in work.pods] if model else []
        found = (self._simulation.find(pod["metadata"]["uid"]) for pod in work.pods)
        placed = {placement.pod.uid for placement in found if placement and placement.node_name}
        return [pod for pod in map(self._read, work.pods) if pod and pod.uid not in placed]

    def _place_each(self, work: Work, pods: Sequence[PodInfo], attempt: ExitStack) -> list[str] | Wait | None:
        """Return the pods' nodes. Otherwise return why a pool that suits them cannot help, or None if none does."""
        nodes = []
        for pod in pods:
            placement = self._try(pod) or self._add_machine(work, pod, attempt)
            if not isinstance(placement, Placement):
                return placement
            self._simulation.add(placement)
            nodes.append(placement.node_name)
        return nodes

    def _add_machine(self, work: Work, pod: PodInfo, attempt: ExitStack) -> Placement | Wait | None:
        obstacle = None
        for offer in sorted(self._offers, key=lambda offer: self._count(offer) >= offer.starting):
            with ExitStack() as trial:
                trial.enter_context(self._simulation.trial())
                name = self._add_node(offer)
                placement = self._try(pod)
                if placement is None:
                    continue
                wait = self._obstacle(offer, work)
                if wait is None:
                    attempt.push(trial.pop_all())
                    self._added[name] = offer
                    return placement
                obstacle = obstacle or wait
        return obstacle

    def _obstacle(self, offer: Offer, work: Work) -> Wait | None:
        """Return why a pool gives the work no further machine."""
        if self._count(offer) < offer.starting:
            return None
        free = self._simulation.free("pods") if offer.empty else {}
        unused = next((name for name, pods in offer.empty.items() if free.get(name, 0) >= pods), "")
        if unused:
            self.plan.misfits[offer.pool, work.uid] = unused
        misfit = unused or offer.misfits.get(work.uid)
        if misfit:
            message = f"fits the spec of pool {offer.pool}, but not its empty machine {misfit}"
            if offer.differences.get(misfit):
                message += f": {offer.differences[misfit]}"
            return Wait(is_expected=False, reason="MachineDiffers", message=message)
        return offer.closed if self._count(offer) >= offer.starting + offer.room else None

    def _add_node(self, offer: Offer) -> str:
        name = f"{offer.pool}.expected-{next(self._numbers)}"
        node = offer.expected_node(name)
        self._simulation.add_node(node)
        daemons = []
        for daemon in self._daemons:
            if not daemon.obj["spec"].get("nodeName") and name in self._simulation.nodes_for(daemon):
                self._simulation.add(Placement(self._copy(daemon), name))
                daemons.append(daemon.obj)
        self._prospects[offer.pool] = Prospect(offer.pool, offer.maximum, node, daemons)
        return name

    def _record(self, work: Work, nodes: Sequence[str]) -> None:
        for name in nodes:
            self.plan.needed[name] = "waiting work fits on it"
            if name in self._added:
                message = f"waits for a machine that pool {self._added[name].pool} is starting"
                self.plan.waits[work.uid] = Wait(is_expected=True, reason="MachineStarting", message=message)

    def _count(self, offer: Offer) -> int:
        return sum(added is offer for added in self._added.values())

    # -- shrinking

    def set_leaving(self, names: Sequence[str]) -> None:
        """Keep the pods that `release` moves from these nodes, and from the machines that do not exist yet."""
        self._leaving = dict.fromkeys((*names, *self._added), 0)

    def release(self, name: str, pods: Sequence[ObjView]) -> bool:
        """Move a node's pods to other nodes, and return True. Otherwise record in the plan why it is needed."""
        if name in self.plan.needed:
            return False
        found = [self._simulation.find(pod["metadata"]["uid"]) for pod in pods]
        moved = [replace(placement.pod, device=None) for placement in found if placement]
        leaving = {**self._leaving, name: 0}
        with ExitStack() as attempt:
            attempt.enter_context(self._simulation.trial())
            for pod in moved:
                self._simulation.remove(pod.uid)
            is_known = len(moved) == len(pods) and all(self._read(pod.obj) for pod in moved)
            result = self._simulation.place(moved, leaving, skips_gates=True) if is_known else ""
            if isinstance(result, str):
                self.plan.needed[name] = "its pods fit on no other node"
                return False
            for placement in result:
                self._simulation.add(placement)
                self.plan.needed[placement.node_name] = f"it is to get pods of {name}"
            self._trials.push(attempt.pop_all())
        self._leaving = leaving
        return True

    # -- the scheduler

    def _try(self, pod: PodInfo) -> Placement | None:
        self._placements += 1
        result = self._simulation.place([pod], skips_gates=True)
        return None if isinstance(result, str) else result[0]

    def _read(self, pod: ObjView) -> PodInfo | None:
        try:
            return self._simulation.read(pod)
        except ValueError:
            return None

    def _copy(self, model: PodInfo) -> PodInfo:
        return replace(model, uid=f"pools/{model.uid}/{next(self._numbers)}")
