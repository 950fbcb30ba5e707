"""The waiting gangs, in lines of equal ones.

The gangs of a line get the same result, unless one has a shorter deadline. A plan therefore skips most of each line,
and its cost depends on how many kinds of work wait, not on how much.
"""

import heapq
from bisect import bisect_left, insort
from collections.abc import Callable, Iterator
from operator import attrgetter

from windlass_queues.gangs import Gang

Cutoff = Callable[[str], float | None]
"""Given a line, returns the deadline beyond which its further gangs are skipped, or None to skip none."""
_arrival = attrgetter("arrival")


class Backlog:
    """`lines` are by Queue and `Gang.line`, each in the order of arrival."""

    def __init__(self) -> None:
        self.lines: dict[str, dict[str, list[Gang]]] = {}
        self.gangs: dict[str, Gang] = {}
        """By UID."""

    def put(self, uid: str, gang: Gang | None) -> None:
        """Set the gang that waits for a Job or a pod, or with None remove it."""
        old = self.gangs.pop(uid, None)
        if old:
            lines = self.lines[old.queue]
            line = lines[old.line]
            del line[bisect_left(line, old.arrival, key=_arrival)]
            if not line:
                del lines[old.line]
            if not lines:
                del self.lines[old.queue]
        if gang is not None:
            self.gangs[uid] = gang
            insort(self.lines.setdefault(gang.queue, {}).setdefault(gang.line, []), gang, key=_arrival)

    def heads(self, queue: str) -> list[Gang]:
        """Return the first gang of each of a Queue's lines."""
        return [line[0] for line in self.lines.get(queue, {}).values()]

    def all_heads(self) -> list[Gang]:
        """Return the first gang of every line."""
        return [line[0] for lines in self.lines.values() for line in lines.values()]

    def in_order(self, queue: str, promoted: str, cutoff: Cutoff = lambda _line: None) -> Iterator[Gang]:
        """Yield a Queue's gangs: the promoted one, and then by priority and arrival."""
        first = self.gangs.get(promoted)
        if first and first.queue == queue:
            yield first
        heap = [(-line[0].priority, line[0].arrival, 0, line) for line in self.lines.get(queue, {}).values()]
        heapq.heapify(heap)
        while heap:
            rank, _, index, line = heapq.heappop(heap)
            if line[index] is not first:
                yield line[index]
            seconds = cutoff(line[0].line)
            if seconds == 0:
                continue  # no deadline is that short, so the rest of a long line need not be scanned
            for following in range(index + 1, len(line)):
                if seconds is None or line[following].seconds <= seconds:
                    heapq.heappush(heap, (rank, line[following].arrival, following, line))
                    break
