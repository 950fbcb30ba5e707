"""Decides which gangs start, stop and wait. It leaves the simulation as it was.

Waiting gangs are tried in order. One that does not fit gets a reservation: the nodes on which it fits first, given
the deadlines of the running gangs. A later gang starts if it delays no reservation: it uses other capacity, or its own
deadline ends in time. Limits and ResourceQuotas are reserved in the same way. A gang that could not start even if all
queued work ended reserves nothing, and counts for nothing.

The search for a reservation is deferred until a later gang could delay it, which on a full cluster is seldom.
"""

from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache

from windlass.clock import rfc3339
from windlass.plugin.interfaces.cluster_view import Placement, Simulation
from windlass_queues.amounts import describe, thousandths
from windlass_queues.gangs import Gang, Key, Plan, Queue, Repair, Slot, StopCause, Wait
from windlass_queues.jobs import has_same_shape
from windlass_queues.names import IN_LINE, Reason
from windlass_queues.planning.backlog import Backlog
from windlass_queues.planning.devices import scattered
from windlass_queues.planning.order import Order, Turn, borrowers, cheapest_first
from windlass_queues.planning.searches import fewest_victims, freeing, holding, try_place
from windlass_queues.planning.timeline import Timeline

MAX_RESERVATIONS = 8
"""Each one costs a search in every plan. Gangs further back get theirs as they move up."""
MAX_LISTED_NODES = 4
LATEST_SHOWN_SECONDS = 2**33
"""A deadline may end beyond the years that a timestamp can have."""


@dataclass(frozen=True, slots=True)
class Situation:
    """The planner's input. The simulation has the pods of `running` and `leaving`."""

    backlog: Backlog
    running: Sequence[Slot]
    leaving: Sequence[Slot]
    repairs: Sequence[Repair]
    queues: Mapping[str, Queue]
    limits: Mapping[Key, int]
    hosts: dict[str, Sequence[str] | str]
    """By shape, the nodes that could run a gang if no queued pod ran, or why none can. The planner fills this cache."""


def plan_gangs(situation: Situation, simulation: Simulation, now: float, *, explains: bool) -> Plan:
    """Return the plan. With `explains`, it has every reservation, and its waits name their nodes and times."""
    with simulation.trial():
        return _Planner(situation, simulation, now, explains=explains).run()


class _Planner:
    """One pass, in which free capacity only shrinks."""

    def __init__(self, situation: Situation, simulation: Simulation, now: float, *, explains: bool) -> None:
        self._explains = explains
        self._situation = situation
        self._simulation = simulation
        self._now = now
        self._plan = Plan()
        self._timeline = Timeline(simulation, situation.running, situation.leaving, situation.limits, now)
        capacity = cache(lambda resource: thousandths(resource, simulation.allocatable(resource)))
        self._order = Order(situation.backlog, situation.queues, self._timeline.running, capacity, self._could_run)
        gangs = (*(slot.gang for slot in situation.running), *situation.backlog.all_heads())
        self._has_endless = any(gang.is_endless for gang in gangs)
        self._searches = 0
        self._deferred: deque[Gang] = deque()
        self._cannot_preempt: set[tuple[str, bool]] = set()

    def run(self) -> Plan:
        for repair in self._situation.repairs:
            self._repair(repair)
        for turn in self._order.turns():
            gang = turn.gang
            wait = self._try_start(gang)
            if turn.is_guaranteed and wait is not None and wait.reason in (Reason.CAPACITY, Reason.TURN):
                self._plan.wanted_nodes.update(self._hosts(gang))
            if wait is None or (wait.reason in IN_LINE and self._preempt(turn)):
                self._order.claim(gang)
                self._order.served[gang.uid] += 1
            else:
                self._plan.waits[gang.line] = wait
                self._plan.waits.setdefault(gang.uid, wait)
                self._order.served[gang.uid] = gang.repeats
                self._reserve(gang, wait)
        if self._explains:
            self._search_all()
        self._plan.reserved = self._timeline.reserved
        return self._plan

    def _repair(self, repair: Repair) -> None:
        """Place the pods that a running gang lacks, before any other gang can take their capacity."""
        gang = repair.missing
        timeline = self._timeline
        result = "a limit is used up" if timeline.exceeded(gang) else self._simulation.place(gang.pods())
        if not isinstance(result, str):
            self._plan.start.append(timeline.start(gang, result))
            self._order.claim(gang)
        elif repair.may_stop:
            self._stop(repair.running, StopCause(f"it lacks {gang.size} of its pods, which cannot start: {result}"))
        else:
            later = try_place(self._simulation, gang.pods(), timeline.leaving)
            if not isinstance(later, str):
                timeline.reserve(gang, later, timeline.leaving)

    def _stop(self, slot: Slot, cause: StopCause) -> None:
        self._plan.stop[slot] = cause
        self._timeline.stop(slot)
        self._order.claimed[slot.gang.queue].subtract(slot.gang.amounts)

    # -- whether a gang could run

    def _hosts(self, gang: Gang) -> Sequence[str] | str:
        """Return the nodes that could run a gang, or why none can. Removing the pods is done once for all lines."""
        hosts = self._situation.hosts
        backlog = self._situation.backlog
        if gang.shape not in hosts:
            with freeing(self._simulation, (*self._timeline.running, *self._timeline.leaving)):
                for head in backlog.all_heads():
                    if head.shape not in hosts:
                        hosts[head.shape] = self._find_hosts(head)
        return hosts[gang.shape]

    def _find_hosts(self, gang: Gang) -> Sequence[str] | str:
        pods = gang.pods()
        result = self._simulation.place(pods)
        if isinstance(result, str):
            return result
        is_uniform = not gang.has_rules and all(has_same_shape(pod, pods[0]) for pod in gang.samples)
        return self._simulation.nodes_for(pods[0]) if is_uniform else list(self._simulation.free("pods"))

    def _above_limit(self, gang: Gang) -> Wait | None:
        limits = self._situation.limits
        for key, amount in gang.charges.items():
            if amount > limits[key]:
                needed = _amount(key, amount)
                most = _amount(key, max(0, limits[key]))
                if key[0].startswith("Queue"):
                    return Wait(Reason.TOO_LARGE, f"needs {needed}, but {key[0]} is limited to {most}")
                return Wait(Reason.QUOTA, f"needs {needed}, but {key[0]} leaves {most} for queued Jobs")
        return None

    def _could_run(self, gang: Gang) -> bool:
        """Return whether a gang waits for nothing but its Queue's share of the cluster."""
        if self._above_limit(gang) or any(not owner.startswith("Queue") for owner, _ in self._timeline.exceeded(gang)):
            return False
        return not isinstance(self._hosts(gang), str)

    # -- one turn

    def _try_start(self, gang: Gang) -> Wait | None:
        """Start a gang, or return what it waits for."""
        # A gang with an affinity to queued pods may fit only while those run.
        known = None if gang.has_rules else self._situation.hosts.get(gang.shape)
        wait = self._above_limit(gang)
        if wait is None and not isinstance(known, str):
            wait = (self._check_limits(gang) if gang.charges else None) or self._place(gang, known)
            if wait is None:
                return None
        if wait is None or wait.reason in IN_LINE:  # a gang that can never start must not hold up the others
            return self._unschedulable(gang) or wait
        return wait

    def _unschedulable(self, gang: Gang) -> Wait | None:
        """Return the wait of a gang that would not fit even if no queued pod ran."""
        why = self._hosts(gang)
        if not isinstance(why, str):
            return None
        # A trial does not free the devices of claims.
        if gang.is_supplied or gang.samples[0].obj["spec"].get("resourceClaims"):
            return Wait(Reason.UNSCHEDULABLE, f"cannot start now: {why}")
        return Wait(Reason.UNSCHEDULABLE, f"cannot start even if all queued Jobs finish: {why}")

    def _check_limits(self, gang: Gang) -> Wait | None:
        for key in self._timeline.exceeded(gang):
            owner = "the Queue" if key[0].startswith("Queue") else key[0]
            needed = _amount(key, gang.charges[key])
            most = _amount(key, self._situation.limits[key])
            return Wait(Reason.LIMIT, f"waits for {needed} within {owner}'s limit of {most}")
        self._search_all()
        for owner, _ in self._timeline.delays_limit(gang):
            return self._turn_wait(f"the rest of {owner}'s limit is reserved for a Job ahead of it")
        return None

    def _turn_wait(self, message: str) -> Wait:
        untimed = (reservation.slot for reservation in self._timeline.reservations if not reservation.is_timed)
        if any(slot.start <= self._now for slot in untimed):
            return Wait(Reason.TURN, f"{message}, which waits for running work without an activeDeadlineSeconds")
        return Wait(Reason.TURN, f"{message}; a short enough activeDeadlineSeconds lets a Job start sooner")

    def _reserved_nodes_wait(self) -> Wait:
        wait = self._turn_wait("the free capacity is reserved for a Job ahead of it")
        return Wait(wait.reason, wait.message, is_behind_reserved_nodes=True)

    def _place(self, gang: Gang, nodes: Sequence[str] | None) -> Wait | None:
        """Start a gang where it delays no reservation, or return what it waits for."""
        timeline = self._timeline
        if gang.is_held or not timeline.may_fit(gang, nodes, {}):
            return gang.capacity_wait
        # Each deferred reservation can only lower the allowance, so none is searched once the gang is ruled out.
        while True:
            at_most = timeline.allowance(gang)
            if at_most and not timeline.may_fit(gang, nodes, at_most):
                return self._reserved_nodes_wait()
            if not self._deferred:
                break
            self._search(self._deferred.popleft())
        result = self._simulation.place(gang.pods(), at_most)
        if isinstance(result, str):
            return self._reserved_nodes_wait() if at_most else gang.capacity_wait
        self._plan.start.append(timeline.start(gang, result))
        return None

    def _preempt(self, turn: Turn) -> bool:
        """Stop the gangs that must give way to this one, unless that would not let it fit. Return whether it would."""
        gang = turn.gang
        timeline = self._timeline
        preempts_own = self._situation.queues[gang.queue].preempts_own and gang.may_preempt
        if not (turn.is_guaranteed or preempts_own) or (gang.line, turn.is_guaranteed) in self._cannot_preempt:
            return False
        running = [slot for slot in timeline.running if slot not in self._plan.start]
        borrowed = borrowers(running, self._situation.queues) if turn.is_guaranteed else []
        own = [slot for slot in running if slot.gang.queue == gang.queue and slot.gang.priority < gang.priority]
        candidates = cheapest_first(slot for slot in borrowed if slot.gang.queue != gang.queue)
        if turn.is_compact and any(slot.gang.has_shares for slot in running):
            uncovered = set(borrowed)
            covered = (slot for slot in running if slot.gang.queue != gang.queue and slot not in uncovered)
            candidates += cheapest_first(scattered(covered, self._situation.queues))
        found = self._find_victims(gang, candidates + cheapest_first(own if preempts_own else ()))
        if found is None:
            self._cannot_preempt.add((gang.line, turn.is_guaranteed))
            return False
        victims, placements = found
        for slot in victims:
            cause = "has work of a higher priority" if slot in own else "needs its guaranteed share"
            self._stop(slot, StopCause(f'preempted, because Queue "{gang.queue}" {cause}', is_preemption=True))
        reserved = timeline.reserve(gang, placements, timeline.leaving).slot
        self._plan.waits[gang.uid] = Wait(Reason.PREEMPTION, f"waits for pods to terminate on {_nodes(reserved)}")
        return True

    def _find_victims(self, gang: Gang, candidates: Sequence[Slot]) -> tuple[list[Slot], list[Placement]] | None:
        """Return the candidates that must stop for a gang's nodes and limits, and where it then fits."""
        timeline = self._timeline
        slots = [*timeline.leaving, *candidates]
        if not slots:
            return None
        self._search_all()
        if timeline.to_end_for_limits(gang, slots) is None:
            return None
        with holding(self._simulation, timeline.reserved):
            found = fewest_victims(self._simulation, gang.pods(), timeline.leaving, candidates)
        if found is None:
            return None
        victims, placements = found
        freed = [*timeline.leaving, *victims]
        for_limits = timeline.to_end_for_limits(gang, [*freed, *(slot for slot in candidates if slot not in victims)])
        return victims + [slot for slot in for_limits or () if slot not in freed], placements

    # -- reservations

    def _reserve(self, gang: Gang, wait: Wait) -> None:
        """Reserve what a gang waits for, or else let the rest of its line be skipped."""
        timeline = self._timeline
        if wait.reason is Reason.LIMIT:
            self._search_all()
            exceeded = timeline.exceeded(gang)
            if not any(key in slot.gang.charges for slot in timeline.reserved for key in exceeded):
                timeline.reserve_limits(gang)
        elif (wait.reason is Reason.CAPACITY or wait.is_behind_reserved_nodes) and self._reserve_nodes(gang):
            return
        self._order.cutoffs[gang.line] = timeline.shorter_deadline(gang) if wait.reason is Reason.TURN else 0

    def _reserve_nodes(self, gang: Gang) -> bool:
        """Give a gang a reservation, now or when another could delay it. Return whether it gets one."""
        if self._searches == MAX_RESERVATIONS:
            return False
        if not self._has_endless:
            self._deferred.append(gang)
        elif not self._search(gang):  # only endless pods can make it fail, and then the gang must not count
            return False
        self._searches += 1
        self._order.claim(gang)
        return True

    def _search_all(self) -> None:
        while self._deferred:
            self._search(self._deferred.popleft())

    def _search(self, gang: Gang) -> bool:
        """Reserve the nodes that become free first, and name them in the gang's wait. Return whether there are any."""
        reservation = self._timeline.reserve_earliest(gang, self._situation.hosts[gang.shape])
        wait = self._plan.waits[gang.uid]
        if reservation is None:
            wait = Wait(Reason.CAPACITY, f"{gang.capacity_wait.message}, which pods without an end use")
        elif wait.reason is Reason.CAPACITY and self._explains:
            slot, _, is_timed = reservation
            wait = _expecting(wait, slot, is_timed=is_timed and slot.start > self._now)
        self._plan.waits[gang.uid] = wait
        return reservation is not None


def _amount(key: Key, amount: int) -> str:
    return describe({key[1]: amount})


def _expecting(wait: Wait, slot: Slot, *, is_timed: bool) -> Wait:
    message = f"{wait.message} on {_nodes(slot)}"
    if is_timed and slot.start < LATEST_SHOWN_SECONDS:
        message += f", expected by {rfc3339(datetime.fromtimestamp(slot.start, UTC))}"
    return Wait(wait.reason, message)


def _nodes(slot: Slot) -> str:
    names = slot.node_names
    return ", ".join(names) if len(names) <= MAX_LISTED_NODES else f"{len(names)} nodes"
