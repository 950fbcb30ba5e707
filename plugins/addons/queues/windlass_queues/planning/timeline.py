"""What is free on the nodes and below the limits, now and when each reservation starts.

Calling the scheduler costs about as much as all else in a plan. So the timeline counts requests, which rules out most
gangs and finds most reservations. The scheduler decides whatever starts, and every reservation that counting cannot.
"""

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from windlass.plugin.interfaces.cluster_view import Placement, Simulation
from windlass_queues.gangs import Gang, Key, Slot
from windlass_queues.planning.searches import earliest_fit, holding

PERSISTENT_AFTER_SECONDS = 3600.0
"""How long a gang waits for the same nodes before it considers that their Jobs may never finish."""

Free = dict[str, dict[str, int]]
"""Amounts by resource and node."""


class Reservation(NamedTuple):
    """A slot in the future. `spare` is what other gangs may still hold of the same resources when it starts."""

    slot: Slot
    spare: dict[Key, int]
    is_timed: bool
    """False if it waits for a gang without a deadline, so that `slot.start` is only the earliest possible start."""


class Timeline:
    """The slots of one plan. The simulation has the pods of `running` and `leaving`, but not those of reservations."""

    def __init__(
        self,
        simulation: Simulation,
        running: Iterable[Slot],
        leaving: Iterable[Slot],
        limits: Mapping[Key, int],
        now: float,
    ) -> None:
        self._simulation = simulation
        self._now = now
        self.running = list(running)
        self.leaving = list(leaving)
        self.reservations: list[Reservation] = []
        self._headroom = dict(limits)
        self._free: Free = {}
        self._totals: dict[str, float] = {}
        if limits:
            for slot in (*self.running, *self.leaving):
                self._charge(slot.gang)

    @property
    def reserved(self) -> list[Slot]:
        """The slots of the reservations."""
        return [reservation.slot for reservation in self.reservations]

    def start(self, gang: Gang, placements: Sequence[Placement]) -> Slot:
        """Let a gang run from now on."""
        slot = Slot(gang, placements, self._now, self._now + gang.seconds)
        for placement in placements:
            self._simulation.add(placement)
        for reservation in self._in_the_way(gang):
            for key in reservation.spare:
                reservation.spare[key] -= slot.holds.get(key, 0)
        self.running.append(slot)
        self._charge(gang)
        self._free = {}
        self._totals = {}
        return slot

    def stop(self, slot: Slot) -> None:
        """Let a running gang leave."""
        self.running.remove(slot)
        self.leaving.append(Slot(slot.gang, slot.placements, slot.start, self._now))

    def _charge(self, gang: Gang) -> None:
        for key, amount in gang.charges.items():
            self._headroom[key] -= amount

    def _free_now(self, resource: str) -> dict[str, int]:
        if resource not in self._free:
            self._free[resource] = self._simulation.free(resource)
        return self._free[resource]

    def _left_now(self, key: Key) -> int:
        return self._headroom[key] if key in self._headroom else self._free_now(key[1])[key[0]]

    def _total(self, resource: str) -> float:
        """Return the sum of what is free. The scheduler may be told to ignore a resource that no node has."""
        if resource not in self._totals:
            total = sum(amount for amount in self._free_now(resource).values() if amount > 0)
            self._totals[resource] = total if total or self._simulation.allocatable(resource) else math.inf
        return self._totals[resource]

    # -- starting now

    def _in_the_way(self, gang: Gang) -> list[Reservation]:
        """Return the reservations that start before a gang would end if it started now."""
        return [reservation for reservation in self.reservations if reservation.slot.start < self._now + gang.seconds]

    def shorter_deadline(self, gang: Gang) -> float:
        """Return the longest deadline with which a gang would be in the way of fewer reservations."""
        return max((reservation.slot.start - self._now for reservation in self._in_the_way(gang)), default=0.0)

    def exceeded(self, gang: Gang) -> list[Key]:
        """Return the limits that have too little left for a gang."""
        return [key for key, amount in gang.charges.items() if amount > self._headroom[key]]

    def delays_limit(self, gang: Gang) -> list[Key]:
        """Return the limits of which a gang would still use a part when a reservation needs it."""
        spares = [reservation.spare for reservation in self._in_the_way(gang)] if gang.charges else []
        return [key for key, amount in gang.charges.items() if any(amount > spare.get(key, amount) for spare in spares)]

    def allowance(self, gang: Gang) -> dict[str, int]:
        """Return how many of a gang's pods the reserved nodes can take without delaying a reservation."""
        at_most: dict[str, int] = {}
        for slot, spare, _ in self._in_the_way(gang):
            may_conflict = gang.has_rules and slot.gang.has_rules
            for node in slot.node_names:
                counts = [spare[node, name] // need for name, need in gang.needs.items() if (node, name) in spare]
                count = 0 if may_conflict else max(0, min(counts))
                if count < at_most.get(node, gang.size):
                    at_most[node] = count
        return at_most

    def may_fit(self, gang: Gang, nodes: Iterable[str] | None, at_most: Mapping[str, int]) -> bool:
        """Return False if it is certain that a gang does not fit on these nodes now. None means all."""
        if not gang.is_countable:
            return True
        for name, need in gang.needs.items():
            if need * gang.size > self._total(name):
                return False
        needs = self._counted(gang)
        missing = gang.size
        for node in self._free_now("pods") if nodes is None else nodes:
            missing -= min(_count(self._free, node, needs), at_most.get(node, missing))
            if missing <= 0:
                return True
        return False

    def _counted(self, gang: Gang) -> dict[str, int]:
        """Return a pod's needs, without the resources that no node has."""
        return {name: need for name, need in gang.needs.items() if self._total(name) < math.inf or name == "pods"}

    # -- starting later

    def reserve(self, gang: Gang, placements: Sequence[Placement], awaited: Sequence[Slot]) -> Reservation:
        """Reserve nodes and limits from when the awaited slots end."""
        is_timed = all(slot.end < math.inf for slot in awaited)
        start = max([self._now, *(slot.end if slot.end < math.inf else slot.start for slot in awaited)])
        slot = Slot(gang, placements, start, start + gang.seconds if is_timed else math.inf)
        ended = [other.holds for other in (*self.leaving, *self.running) if _is_freed(other, start)]
        beside = [other.holds for other in self.reserved if other.end > start]
        spare = {key: self._left_now(key) - amount for key, amount in slot.holds.items()}
        for sign, others in ((1, ended), (-1, beside)):
            for holds in others:
                for key in spare.keys() & holds.keys():
                    spare[key] += sign * holds[key]
        self.reservations.append(Reservation(slot, spare, is_timed))
        return self.reservations[-1]

    def to_end_for_limits(self, gang: Gang, slots: Iterable[Slot]) -> list[Slot] | None:
        """Return the first slots whose end lets a gang stay within its limits, or None if all are too few."""
        reserved = [slot.gang.charges for slot in self.reserved]
        wanted = {
            key: amount + sum(charges.get(key, 0) for charges in reserved) for key, amount in gang.charges.items()
        }
        excess = {key: amount - self._headroom[key] for key, amount in wanted.items()}
        short = Counter({key: amount for key, amount in excess.items() if amount > 0})
        needed = []
        for slot in slots:
            if not short.keys().isdisjoint(slot.gang.charges):
                short -= Counter(slot.gang.charges)
                needed.append(slot)
        return None if short else needed

    def reserve_limits(self, gang: Gang) -> None:
        """Reserve a gang's part of its limits, but no nodes, which other Queues can use meanwhile."""
        awaited = self.to_end_for_limits(gang, self._by_expected_end(gang))
        if awaited is not None:
            self.reserve(gang, (), awaited)

    def reserve_earliest(self, gang: Gang, nodes: Sequence[str]) -> Reservation | None:
        """Reserve the nodes on which a gang fits first. Return None if it waits for pods that never end."""
        slots = self._by_expected_end(gang)
        count = 0
        placements = list[Placement]()
        if gang.is_countable and not gang.has_rules and not any(slot.gang.has_shares for slot in slots):
            count, placements = self._count_until_fit(gang, nodes, slots)
            if not placements:
                return None
        if not count:  # it would have started if requests were all that matters
            with holding(self._simulation, self.reserved):
                freed, result = earliest_fit(self._simulation, gang.pods(), slots)
            if isinstance(result, str):
                return None
            count = len(freed)
            placements = result
        chosen = {placement.node_name for placement in placements}
        return self.reserve(gang, placements, [slot for slot in slots[:count] if chosen.intersection(slot.node_names)])

    def _count_until_fit(self, gang: Gang, nodes: Sequence[str], slots: Sequence[Slot]) -> tuple[int, list[Placement]]:
        """Return how many leading slots must end, and where a gang then fits. It prefers the nodes that they free."""
        needs = self._counted(gang)
        free = {name: dict(self._free_now(name)) for name in needs}
        for slot in self.reserved:
            _add_holds(free, slot, -1)
        counts = {node: _count(free, node, needs) for node in nodes}
        total = sum(counts.values())
        ended = 0
        while total < gang.size:
            if ended == len(slots):
                return ended, []
            _add_holds(free, slots[ended], 1)
            for node in slots[ended].node_names:
                if node in counts:
                    total -= counts.pop(node)
                    counts[node] = _count(free, node, needs)
                    total += counts[node]
            ended += 1
        names = (node for node, count in reversed(counts.items()) for _ in range(count))
        return ended, list(map(Placement, gang.pods(), names, strict=False))

    def _by_expected_end(self, waiting: Gang) -> list[Slot]:
        """Return the slots in the order in which a waiting gang counts on them to become free.

        Slots without a deadline follow the others, the oldest first, so that the gang keeps waiting for the same nodes
        while they drain. Each time that its wait doubles, the slots that have lasted through the previous period go
        last.
        """
        created = waiting.arrival[0]
        persistent_before = -math.inf
        waited = self._now - created
        if waited > PERSISTENT_AFTER_SECONDS:
            persistent_before = created + 2 ** math.floor(math.log2(waited)) / 2

        def rank(slot: Slot) -> tuple[float, bool, float]:
            is_persistent = slot.start < persistent_before
            return slot.end, is_persistent, -slot.start if is_persistent else slot.start

        slots = (*self.leaving, *self.running, *self.reserved)
        return sorted((slot for slot in slots if slot.end < math.inf or not slot.gang.is_endless), key=rank)


def _is_freed(slot: Slot, time: float) -> bool:
    """Return whether what a slot holds is certainly free at a time. Other pods may keep a shared device busy."""
    return slot.end <= time and not slot.gang.has_shares


def _count(free: Free, node: str, needs: Mapping[str, int]) -> int:
    """Return how many pods fit on a node."""
    return max(0, min([free[name].get(node, 0) // need for name, need in needs.items()]))


def _add_holds(free: Free, slot: Slot, sign: int) -> None:
    """Add what a slot holds to `free`, or with the sign -1 subtract it."""
    for (node, name), amount in slot.holds.items():
        if name in free and node in free[name]:
            free[name][node] += sign * amount
