"""The order in which waiting gangs are tried, and the running gangs that may be preempted.

A gang preempts other Queues only if it fits into its Queue's guarantee beside all that the Queue runs. The guarantee
covers a Queue's running gangs from the earliest on, so such a gang stays covered, and no other Queue preempts it.
Within a Queue, only a higher priority preempts. So Queues cannot evict each other for ever.
"""

import heapq
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from windlass_queues.amounts import Amounts
from windlass_queues.gangs import Gang, Queue, Slot
from windlass_queues.planning.backlog import Backlog
from windlass_queues.planning.devices import fits_anywhere, remainders


class Turn(NamedTuple):
    """A waiting gang, which may preempt other Queues if `is_guaranteed`."""

    gang: Gang
    is_guaranteed: bool
    is_compact: bool = False
    """Whether it also fits into the guarantee in whole devices, so that it goes before scattered work."""


class Order:
    """Gives out the turns of one plan. Each depends on the results of the earlier ones, which the planner records."""

    def __init__(
        self,
        backlog: Backlog,
        queues: Mapping[str, Queue],
        running: Sequence[Slot],
        capacity: Callable[[str], int],
        could_run: Callable[[Gang], bool],
    ) -> None:
        self._backlog = backlog
        self._queues = queues
        self._running = running
        self._capacity = capacity
        self._could_run = could_run
        self.claimed: defaultdict[str, Amounts] = defaultdict(Amounts)
        """What each Queue runs, and what is reserved for it."""
        self.served: defaultdict[str, int] = defaultdict(int)
        """By UID, how many gangs need no further turn."""
        self.cutoffs: dict[str, float] = {}
        """By line, the deadline beyond which its gangs need no turn."""
        self._counts_use = len(queues) > 1 or any(queue.guaranteed for queue in queues.values())
        """False for a single Queue without a guarantee, whose order does not depend on what it uses."""
        if self._counts_use:
            for slot in running:
                self.claim(slot.gang)

    def claim(self, gang: Gang) -> None:
        """Count a gang that runs or has a reservation against its Queue's guarantee and fair share."""
        if self._counts_use:
            self.claimed[gang.queue].update(gang.amounts)

    def turns(self) -> Iterator[Turn]:
        """Yield waiting gangs by guarantee, promotion, priority, fair share and arrival."""
        return heapq.merge(*map(self._turns_of, sorted(self._backlog.lines)), key=self._rank)

    def _rank(self, turn: Turn) -> tuple[tuple[bool, bool], bool, int, float, tuple[float, int]]:
        gang = turn.gang
        queue = self._queues[turn.gang.queue]
        entitlement = (not turn.is_guaranteed, not turn.is_compact)
        if gang.uid == queue.promoted and not self.served[gang.uid]:
            # By arrival alone, so that promoted gangs do not take turns in starving each other.
            return entitlement, False, 0, 0.0, gang.arrival
        share = self._share(gang.queue) if len(self._backlog.lines) > 1 else 0.0
        return entitlement, True, -gang.priority, share, gang.arrival

    def _share(self, name: str) -> float:
        """Return the largest fraction of any of the cluster's resources that a Queue uses and has recently used."""
        queue = self._queues[name]
        used = self.claimed[name]
        resources = filter(self._capacity, {*used, *queue.recent_use})
        fractions = (
            (used[resource] + queue.recent_use.get(resource, 0.0)) / self._capacity(resource) for resource in resources
        )
        return max(fractions, default=0.0) / queue.weight

    def _needs_turn(self, gang: Gang) -> bool:
        return self.served[gang.uid] < gang.repeats

    def _turns_of(self, name: str) -> Iterator[Turn]:
        if self._queues[name].guaranteed:
            yield from self._guaranteed_turns(name)
        for gang in self._backlog.in_order(name, self._queues[name].promoted, self.cutoffs.get):
            while self._needs_turn(gang):
                yield Turn(gang, is_guaranteed=False)

    def _guaranteed_turns(self, name: str) -> Iterator[Turn]:
        """Yield the turns of a Queue's gangs that fit into the rest of its guarantee."""
        queue = self._queues[name]
        lowest = min(gang.priority for gang in self._backlog.heads(name))
        ahead = Amounts()  # what earlier gangs that do not fit yet keep for themselves
        beyond: set[str] = set()  # the lines whose gangs exceed the guarantee

        def cutoff(line: str) -> float | None:
            return 0 if line in beyond else self.cutoffs.get(line)

        for gang in self._backlog.in_order(name, queue.promoted, cutoff):
            while self._needs_turn(gang) and queue.guarantees(self.claimed[name] + ahead, gang.amounts):
                yield Turn(gang, is_guaranteed=True, is_compact=self._is_compact(gang))
            if not self._needs_turn(gang):
                continue
            beyond.add(gang.line)
            if queue.preempts_own and gang.priority > lowest:
                while self._needs_turn(gang):  # or its victims would take the freed capacity again
                    yield Turn(gang, is_guaranteed=False)
            elif self._could_run(gang) and self._keeps_place(gang):
                ahead.update(gang.amounts)

    def _is_compact(self, gang: Gang) -> bool:
        sharing = (slot for slot in self._running if slot.gang.has_shares and slot.gang.queue == gang.queue)
        return fits_anywhere(gang, self._queues[gang.queue], self.claimed[gang.queue] + remainders(sharing))

    def _keeps_place(self, gang: Gang) -> bool:
        """Return whether the gangs behind one that exceeds the rest of the guarantee must leave that rest to it.

        A gang that can only borrow must not keep its Queue from taking the guarantee back from other Queues.
        """
        queue = self._queues[gang.queue]
        endless = Amounts()
        for slot in self._running:
            if slot.gang.queue == gang.queue and slot.gang.is_endless:
                endless.update(slot.gang.amounts)
        if gang.uid == queue.promoted or queue.guarantees(endless, gang.amounts):
            return True
        if any(slot.gang.queue != gang.queue for slot in self._running):
            return False
        other_queues = (name for name in self._backlog.lines if name != gang.queue)
        return not any(self._could_run(head) for name in other_queues for head in self._backlog.heads(name))


def borrowers(running: Iterable[Slot], queues: Mapping[str, Queue]) -> list[Slot]:
    """Return the running gangs that no guarantee covers."""
    covered: defaultdict[str, Amounts] = defaultdict(Amounts)
    found = []
    for slot in sorted(running, key=lambda slot: (slot.start, slot.gang.arrival)):
        gang = slot.gang
        if queues.get(gang.queue, Queue()).guarantees(covered[gang.queue], gang.amounts):
            covered[gang.queue].update(gang.amounts)
        else:
            found.append(slot)
    return found


def cheapest_first(slots: Iterable[Slot]) -> list[Slot]:
    """Return possible victims: the lowest priority first, and then the latest to start."""
    return sorted(slots, key=lambda slot: (-slot.gang.priority, slot.start, slot.gang.arrival))[::-1]
