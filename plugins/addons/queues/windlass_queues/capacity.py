"""Where a gang fits, now and once other gangs have left. Each function leaves the simulation as it was."""

import math
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

from windlass.plugin.interfaces.cluster_view import Placement, PodInfo, Simulation
from windlass_queues.amounts import Amounts, demand_of
from windlass_queues.model import Gang

PERSISTENT_AFTER_SECONDS = 3600.0
"""How long a gang waits for the same nodes before it considers that their Jobs may never finish."""


@dataclass(frozen=True, slots=True, eq=False)
class Slot:
    """Capacity that a gang uses, or that is reserved for it, from `start` until `end` at the latest."""

    gang: Gang
    placements: Sequence[Placement]
    start: float
    end: float

    @property
    def amounts(self) -> Amounts:
        """What the pods request."""
        return demand_of(placement.pod for placement in self.placements)

    @property
    def node_names(self) -> set[str]:
        """The nodes of the pods."""
        return {placement.node_name for placement in self.placements}


@contextmanager
def holding(simulation: Simulation, reservations: Iterable[Slot]) -> Iterator[None]:
    """Add reserved pods to their nodes. The pods that they wait for count too, so no other gang can delay them."""
    with simulation.trial():
        for slot in reservations:
            for placement in slot.placements:
                simulation.add(placement)
        yield


@contextmanager
def _freeing(simulation: Simulation, slots: Iterable[Slot]) -> Iterator[None]:
    with simulation.trial():
        for slot in slots:
            for placement in slot.placements:
                simulation.remove(placement.pod.uid)
        yield


def try_place(simulation: Simulation, pods: Sequence[PodInfo], without: Iterable[Slot]) -> list[Placement] | str:
    """Return where all pods fit if some slots are free, or else the reason."""
    with _freeing(simulation, without):
        return simulation.place(pods)


def count_to_free(slots: Sequence[Slot], shortage: Amounts) -> int:
    """Return how many leading slots together have the amounts that are short, on whichever nodes."""
    for count, slot in enumerate(slots):
        if not shortage:
            return count
        shortage = shortage - slot.amounts
    return len(slots)


def earliest_fit(
    simulation: Simulation, pods: Sequence[PodInfo], slots: Sequence[Slot], guess: int = 0
) -> tuple[Sequence[Slot], list[Placement] | str]:
    """Return the fewest leading slots that must be free and where the pods then fit, or all slots and the reason.

    The count starts just below `guess`, grows in doubling steps until the pods fit, and is then bisected. Slots that are
    known to be too few stay removed, because removing pods takes much of the time.
    """
    fit: list[Placement] | None = None
    reason, too_few, enough = "", -1, len(slots) + 1
    count, step = max(guess - 1, 0), 1
    with ExitStack() as removed:
        while too_few + 1 < enough:
            with ExitStack() as attempt:
                attempt.enter_context(_freeing(simulation, slots[max(too_few, 0) : count]))
                outcome = simulation.place(pods)
                if isinstance(outcome, str):
                    too_few, reason = count, outcome
                    removed.push(attempt.pop_all())
                else:
                    enough, fit = count, outcome
            count = min(too_few + step, len(slots)) if fit is None else (too_few + enough) // 2
            step *= 2
    return slots[:enough], reason if fit is None else fit


def fewest_victims(
    simulation: Simulation, pods: Sequence[PodInfo], leaving: Sequence[Slot], candidates: Sequence[Slot]
) -> tuple[list[Slot], list[Placement]] | None:
    """Return the candidates to preempt, preferring the first, and where the pods then fit. None if that cannot help."""
    freed, placements = earliest_fit(simulation, pods, [*leaving, *candidates])
    if isinstance(placements, str):
        return None
    victims = list(freed[len(leaving) :])
    chosen = {placement.node_name for placement in placements}
    elsewhere = {slot for slot in victims if not slot.node_names & chosen}
    for spared in (elsewhere, *({slot} for slot in reversed(victims))):
        others = [slot for slot in victims if slot not in spared]
        if len(others) < len(victims):
            result = try_place(simulation, pods, [*leaving, *others])
            if not isinstance(result, str):
                victims, placements = others, result
    return victims, placements


def by_expected_end(slots: Iterable[Slot], waiting: Gang, now: float) -> list[Slot]:
    """Return the slots in the order in which a waiting gang counts on them to become free.

    Slots without a deadline follow the others, the oldest first, so that the gang keeps waiting for the same nodes while
    they drain. Each time that its wait doubles, the slots that have lasted through the previous period go last.
    """
    persistent_before = -math.inf
    if (waited := now - waiting.created) > PERSISTENT_AFTER_SECONDS:
        persistent_before = waiting.created + 2 ** math.floor(math.log2(waited)) / 2

    def rank(slot: Slot) -> tuple[float, bool, float]:
        is_persistent = slot.start < persistent_before
        return slot.end, is_persistent, -slot.start if is_persistent else slot.start

    return sorted(slots, key=rank)
