"""Decides which gangs start, stop and wait. Pure: it leaves the simulation as it was.

Waiting gangs are tried in order. One that does not fit gets a reservation: the nodes on which it fits first, judged by
the deadlines of the running gangs. A later gang may use reserved capacity only if its own deadline ends before the
reservation starts. All other capacity is open to it. A Queue's limit is reserved in the same way.
"""

import math
from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import cache

from windlass.clock import rfc3339
from windlass.plugin.interfaces.cluster_view import Placement, Simulation
from windlass_queues.amounts import Amounts, describe, exceeded, thousandths
from windlass_queues.capacity import (
    Slot,
    by_expected_end,
    count_to_free,
    earliest_fit,
    fewest_victims,
    holding,
    try_place,
)
from windlass_queues.model import Gang, Plan, Queue, Wait
from windlass_queues.names import Reason
from windlass_queues.order import Turn, borrowers, in_order

MAX_RESERVATIONS = 8
"""Each one costs a search in every plan. Gangs further back get theirs as they move up."""
MAX_REPLACEMENTS = 2000
"""For how many missing pods a running gang keeps capacity. Its `size` is the user's number, and may be 2**31 - 1."""
MAX_LISTED_NODES = 4
LATEST_SHOWN_SECONDS = 2**33
"""A deadline may end beyond the years that a timestamp can have."""
_DEADLINE_HINT = "a short enough activeDeadlineSeconds lets a Job start sooner"


def plan_gangs(gangs: Sequence[Gang], queues: Mapping[str, Queue], simulation: Simulation, now: float) -> Plan:
    """Return the plan. A gang whose Queue is missing must have an obstacle."""
    with simulation.trial():
        return _Planner(gangs, queues, simulation, now).run()


class _Planner:
    """One pass. The simulation has the pods of `_slots`, which includes the gangs that start, but no reservations."""

    def __init__(self, gangs: Sequence[Gang], queues: Mapping[str, Queue], simulation: Simulation, now: float) -> None:
        self._gangs, self._queues, self._simulation, self._now = gangs, queues, simulation, now
        self._plan = Plan()
        self._capacity = cache(lambda resource: thousandths(resource, simulation.allocatable(resource)))
        self._slots = {gang: self._running_slot(gang, gang.placed) for gang in gangs if gang.placed}
        self._leaving = [Slot(gang, gang.leaving, now, now) for gang in gangs if gang.leaving]
        self._reservations: list[Slot] = []
        self._used: defaultdict[str, Amounts] = defaultdict(Amounts)
        for gang in gangs:
            self._used[gang.queue].update(gang.used)
        self._claims: defaultdict[str, list[tuple[float, Amounts]]] = defaultdict(list)
        """For each Queue, when waiting gangs will need how much of its limit."""
        self._searches = 0
        self._cannot_reclaim: defaultdict[str, set[Hashable]] = defaultdict(set)
        self._blocked: dict[Hashable, tuple[float, Wait]] = {}
        """For each shape, the shortest deadline with which it could not start. Capacity only shrinks in a pass."""

    def run(self) -> Plan:
        for gang in list(self._slots):
            self._complete(gang)
        waiting = []
        for gang in self._gangs:
            if gang.placed or not gang.size:
                continue
            if obstacle := self._obstacle(gang):
                self._plan.wait[gang] = obstacle
            else:
                waiting.append(gang)
        for turn in in_order(waiting, self._queues, self._used, self._capacity):
            if wait := self._check_limit(turn.gang) or self._take_turn(turn):
                self._plan.wait[turn.gang] = wait
        return self._plan

    def _running_slot(self, gang: Gang, placements: Sequence[Placement]) -> Slot:
        return Slot(gang, placements, gang.started, max(self._now, gang.started + gang.deadline_seconds))

    def _start(self, gang: Gang, placements: Sequence[Placement]) -> None:
        for placement in placements:
            self._simulation.add(placement)
        self._plan.start[gang] = placements
        self._slots[gang] = self._running_slot(gang, [*gang.placed, *placements])
        self._used[gang.queue].update(gang.demand)

    def _stop(self, gang: Gang, message: str) -> None:
        self._plan.start.pop(gang, None)
        self._plan.stop[gang] = message
        self._leaving.append(replace(self._slots.pop(gang), end=self._now))

    def _reserve(self, gang: Gang, placements: Sequence[Placement], start: float) -> None:
        """Reserve capacity from `start`. If that is unknown, it may be needed at any moment."""
        slot = Slot(gang, placements, start if start < math.inf else self._now, start + gang.deadline_seconds)
        self._reservations.append(slot)
        self._claims[gang.queue].append((slot.start, slot.amounts))

    # -- running gangs

    def _complete(self, gang: Gang) -> None:
        """Place the new pods of a running gang. If they do not fit, stop it, so that it holds no nodes in vain."""
        if gang.pending:
            result = self._place_more(gang)
            if not isinstance(result, str):
                self._start(gang, result)
            elif not (gang.leaving or gang.has_succeeded_pods):
                self._stop(gang, f"it lacks {len(gang.pending)} of its pods, which cannot start: {result}")
                return
        # The Job controller replaces a pod with a delay, in which no other gang may take the capacity.
        model = gang.placed[0].pod
        missing = min(gang.size - len(self._slots[gang].placements), MAX_REPLACEMENTS)
        if missing > 0 and gang.obstacle is None:
            copies = [replace(model, uid=f"{gang.uid}/{number}", device=None) for number in range(missing)]
            result = try_place(self._simulation, copies, self._leaving)
            if not isinstance(result, str):
                self._reserve(gang, result, self._now)

    def _place_more(self, gang: Gang) -> list[Placement] | str:
        if gang.obstacle:
            return gang.obstacle.message
        if exceeded(self._queues[gang.queue].limit, self._used[gang.queue], gang.demand):
            return "the Queue is at its limit"
        return self._simulation.place(gang.pending)

    # -- waiting gangs

    def _obstacle(self, gang: Gang) -> Wait | None:
        if gang.obstacle:
            return gang.obstacle
        if len(gang.pending) < gang.size:
            return Wait(Reason.PODS, f"waits for its {gang.size} pods to be created")
        limit = self._queues[gang.queue].limit
        if names := exceeded(limit, Amounts(), gang.demand):
            needed, most = _describe_some(gang.demand, names), _describe_some(limit, names)
            return Wait(Reason.TOO_LARGE, f'needs {needed}, but Queue "{gang.queue}" is limited to {most}')
        return None

    def _check_limit(self, gang: Gang) -> Wait | None:
        """Return a wait if the gang would exceed its Queue's limit, or use a part of it that an earlier gang needs."""
        limit, used, claims = self._queues[gang.queue].limit, self._used[gang.queue], self._claims[gang.queue]
        if not limit:
            return None
        end = self._now + gang.deadline_seconds
        claimed = sum((amounts for start, amounts in claims if start < end), Amounts())
        names = exceeded(limit, used + claimed, gang.demand)
        if not names:
            return None
        if not any(claimed[name] for name in names):
            claims.append((self._limit_free_at(gang), gang.demand))
        if not exceeded(limit, used, gang.demand):
            return Wait(
                Reason.TURN, f"the rest of the Queue's limit is reserved for a Job ahead of it; {_DEADLINE_HINT}"
            )
        needed, most = _describe_some(gang.demand, names), _describe_some(limit, names)
        return Wait(Reason.LIMIT, f"waits for {needed} within the Queue's limit of {most}")

    def _limit_free_at(self, gang: Gang) -> float:
        """Return when the Queue's limit admits a gang at the latest. Return the present if that is unknown."""
        limit, used = self._queues[gang.queue].limit, self._used[gang.queue].copy()
        own = [slot for slot in (*self._leaving, *self._slots.values()) if slot.gang.queue == gang.queue]
        for slot in sorted(own, key=lambda slot: slot.end):
            used.subtract(slot.amounts)
            if slot.end < math.inf and not exceeded(limit, used, gang.demand):
                return slot.end
        return self._now

    def _take_turn(self, turn: Turn) -> Wait | None:
        """Start a gang, or else preempt or reserve for it. Return what it waits for."""
        gang = turn.gang
        may_search = self._searches < MAX_RESERVATIONS
        shortest, wait = self._blocked.get(gang.shape, (math.inf, None))
        if wait is None or gang.deadline_seconds < shortest:
            wait = self._try_start(gang)
        if wait is None or wait.reason is Reason.UNSCHEDULABLE:
            return wait
        if turn.is_guaranteed and (reclaiming := self._reclaim(gang)):
            return reclaiming
        return self._reserve_earliest(gang, wait) if may_search else wait

    def _try_start(self, gang: Gang) -> Wait | None:
        result = self._simulation.place(gang.pending)
        if isinstance(result, str):
            return self._block(gang, 0.0, Wait(Reason.CAPACITY, f"waits for {_need(gang)}"))
        end = self._now + gang.deadline_seconds
        if in_the_way := [slot for slot in self._reservations if slot.start < end]:
            with holding(self._simulation, in_the_way):
                result = self._simulation.place(gang.pending)
        if isinstance(result, str):
            message = f"the free capacity is reserved for a Job ahead of it; {_DEADLINE_HINT}"
            return self._block(gang, gang.deadline_seconds, Wait(Reason.TURN, message))
        self._start(gang, result)
        return None

    def _block(self, gang: Gang, deadline_seconds: float, wait: Wait) -> Wait:
        self._blocked[gang.shape] = deadline_seconds, wait
        return wait

    def _reclaim(self, gang: Gang) -> Wait | None:
        """Preempt the gangs that have borrowed what this one needs, unless that would not let it fit."""
        running = borrowers([other for other in self._slots if other.placed], self._queues)
        candidates = [self._slots[other] for other in running if other.queue != gang.queue]
        if gang.shape in self._cannot_reclaim[gang.queue] or not (candidates or self._leaving):
            return None
        with holding(self._simulation, self._reservations):
            found = fewest_victims(self._simulation, gang.pending, self._leaving, candidates)
        if found is None:
            self._cannot_reclaim[gang.queue].add(gang.shape)
            return None
        victims, placements = found
        for slot in victims:
            self._stop(slot.gang, f'preempted, because Queue "{gang.queue}" needs its guaranteed share')
        self._reserve(gang, placements, self._now)
        return Wait(Reason.PREEMPTION, f"waits for pods to terminate on {_nodes(placements)}")

    def _reserve_earliest(self, gang: Gang, wait: Wait) -> Wait:
        slots = by_expected_end([*self._leaving, *self._slots.values(), *self._reservations], gang, self._now)
        guess = count_to_free(slots, self._shortage(gang))
        with holding(self._simulation, self._reservations):
            freed, placements = earliest_fit(self._simulation, gang.pending, slots, guess)
        if isinstance(placements, str):
            message = f"cannot start even if all queued Jobs finish: {placements}"
            return self._block(gang, 0.0, Wait(Reason.UNSCHEDULABLE, message))
        self._searches += 1
        start = max((slot.end for slot in freed), default=self._now)
        self._reserve(gang, placements, start)
        if wait.reason is Reason.TURN:
            return wait
        message = f"waits for {_need(gang)} on {_nodes(placements)}"
        if self._now < start < LATEST_SHOWN_SECONDS:
            message += f", expected by {rfc3339(datetime.fromtimestamp(start, UTC))}"
        return Wait(Reason.CAPACITY, message)

    def _shortage(self, gang: Gang) -> Amounts:
        """Return what the cluster as a whole lacks for a gang, beside the running gangs and the reservations."""
        wanted = sum((*self._used.values(), *(slot.amounts for slot in self._reservations)), gang.demand)
        return +Amounts({name: wanted[name] - self._capacity(name) for name in gang.demand})


def _describe_some(amounts: Mapping[str, int], names: Sequence[str]) -> str:
    return describe({name: amounts[name] for name in names})


def _need(gang: Gang) -> str:
    return describe(gang.demand) or "free nodes"


def _nodes(placements: Sequence[Placement]) -> str:
    names = sorted({placement.node_name for placement in placements})
    return ", ".join(names) if len(names) <= MAX_LISTED_NODES else f"{len(names)} nodes"
