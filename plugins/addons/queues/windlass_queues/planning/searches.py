"""Where a gang fits once other gangs have left, by the scheduler's own rules. Each function undoes its trials."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager

from windlass.plugin.interfaces.cluster_view import Placement, PodInfo, Simulation
from windlass_queues.gangs import Slot


@contextmanager
def holding(simulation: Simulation, reservations: Iterable[Slot]) -> Iterator[None]:
    """Add reserved pods to their nodes, beside the pods that they wait for."""
    with simulation.trial():
        for slot in reservations:
            for placement in slot.placements:
                simulation.add(placement)
        yield


@contextmanager
def freeing(simulation: Simulation, slots: Iterable[Slot]) -> Iterator[None]:
    """Remove pods from their nodes."""
    with simulation.trial():
        for slot in slots:
            for placement in slot.placements:
                simulation.remove(placement.pod.uid)
        yield


def try_place(simulation: Simulation, pods: Sequence[PodInfo], without: Iterable[Slot]) -> list[Placement] | str:
    """Return where all pods fit if some slots are free, or else the reason."""
    with freeing(simulation, without):
        return simulation.place(pods)


def earliest_fit(
    simulation: Simulation, pods: Sequence[PodInfo], slots: Sequence[Slot]
) -> tuple[Sequence[Slot], list[Placement] | str]:
    """Return the fewest leading slots that must be free and where the pods then fit, or all slots and the reason.

    The count grows in doubling steps until the pods fit, and is then bisected. Slots that are
    known to be too few stay removed, because removing pods takes much of the time.
    """
    fit: list[Placement] | None = None
    reason = ""
    too_few = -1
    enough = len(slots) + 1
    count = 0
    step = 1
    with ExitStack() as removed:
        while too_few + 1 < enough:
            with ExitStack() as attempt:
                attempt.enter_context(freeing(simulation, slots[max(too_few, 0) : count]))
                outcome = simulation.place(pods)
                if isinstance(outcome, str):
                    too_few = count
                    reason = outcome
                    removed.push(attempt.pop_all())
                else:
                    enough = count
                    fit = outcome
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
    elsewhere = {slot for slot in victims if chosen.isdisjoint(slot.node_names)}
    for spared in (elsewhere, *({slot} for slot in reversed(victims))):
        others = [slot for slot in victims if slot not in spared]
        if len(others) < len(victims):
            result = try_place(simulation, pods, [*leaving, *others])
            if not isinstance(result, str):
                victims = others
                placements = result
    return victims, placements
