"""The order in which waiting gangs are tried, and the running gangs that may be preempted. Pure.

A gang preempts only if it fits into its Queue's guarantee beside all that the Queue runs. The guarantee covers a Queue's
running gangs from the earliest on, so such a gang stays covered and is never preempted. Each Job therefore preempts for
at most one start, and Queues cannot evict each other for ever.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from windlass_queues.amounts import Amounts
from windlass_queues.model import Gang, Queue


class Turn(NamedTuple):
    """A waiting gang, which may preempt if `is_guaranteed`. `share` is its Queue's use with the gangs ahead of it."""

    gang: Gang
    is_guaranteed: bool
    is_promoted: bool
    share: float


def in_order(
    gangs: Sequence[Gang], queues: Mapping[str, Queue], used: Mapping[str, Amounts], capacity: Callable[[str], int]
) -> list[Turn]:
    """Return waiting gangs by guarantee, promotion, priority, fair share and arrival."""
    by_queue: defaultdict[str, list[Gang]] = defaultdict(list)
    for gang in gangs:
        by_queue[gang.queue].append(gang)
    is_contended = len(by_queue.keys() | {name for name, amounts in used.items() if amounts}) > 1
    turns: list[Turn] = []
    for name, waiting in by_queue.items():
        turns += _turns(waiting, queues[name], used[name], capacity, is_contended=is_contended)
    return sorted(turns, key=_rank)


def _rank(turn: Turn) -> tuple[bool, bool, int, float, tuple[float, int]]:
    if turn.is_promoted:  # by arrival alone, so that promoted gangs do not take turns in starving each other
        return not turn.is_guaranteed, False, 0, 0.0, turn.gang.arrival
    return not turn.is_guaranteed, True, -turn.gang.priority, turn.share, turn.gang.arrival


def _turns(
    gangs: Sequence[Gang], queue: Queue, used: Amounts, capacity: Callable[[str], int], *, is_contended: bool
) -> Iterator[Turn]:
    ahead, claimed = used.copy(), used.copy()
    for gang in sorted(gangs, key=lambda gang: (gang.uid != queue.promoted, -gang.priority, gang.arrival)):
        is_promoted = gang.uid == queue.promoted
        yield Turn(gang, queue.guarantees(claimed, gang.demand), is_promoted, _share(queue, ahead, capacity))
        ahead.update(gang.demand)
        # A gang that can only borrow must not keep its Queue from taking the guarantee back from other Queues.
        if is_promoted or not is_contended or queue.guarantees(Amounts(), gang.demand):
            claimed.update(gang.demand)


def _share(queue: Queue, used: Amounts, capacity: Callable[[str], int]) -> float:
    """Return the largest fraction of any of the cluster's resources that a Queue uses and has recently used."""
    names = (name for name in {*used, *queue.recent_use} if capacity(name))
    fractions = ((used[name] + queue.recent_use.get(name, 0.0)) / capacity(name) for name in names)
    return max(fractions, default=0.0) / queue.weight


def borrowers(running: Sequence[Gang], queues: Mapping[str, Queue]) -> list[Gang]:
    """Return the running gangs that no guarantee covers: the lowest priority first, and then the latest to start."""
    covered: defaultdict[str, Amounts] = defaultdict(Amounts)
    found = []
    for gang in sorted(running, key=lambda gang: (gang.started, gang.arrival)):
        if queues.get(gang.queue, Queue()).guarantees(covered[gang.queue], gang.used):
            covered[gang.queue].update(gang.used)
        else:
            found.append(gang)
    found.reverse()
    return sorted(found, key=lambda gang: gang.priority)
