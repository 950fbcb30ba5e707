"""Incrementally maintained sums over the pods on each node and in each topology domain.

Affinity, anti-affinity and topology spread all count certain pods in each node's domain. A tally assigns a weight to
each *neighbour*: the attributes of a pod that matter to other pods, shared by all pods in which they are equal.
Neighbours are indexed by their labels and by what their terms select, so a new tally weighs only those that can match
(see `IndexedWeigh`; a plain function weighs all). After that it costs one addition per added or removed pod, or a
recount if that is cheaper.
"""

from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterator, Mapping

import numpy as np

from windlass.caches import transient
from windlass.objects import LabelIndex, SelectorIndex
from windlass.plugin.interfaces.arrays import Counts
from windlass.plugin.interfaces.cluster_view import Neighbour, Weigh
from windlass_scheduler.framework.cache.labels import LabelColumns
from windlass_scheduler.pod_selection import IndexedWeigh, term_selections

CACHE_SIZE = 512
"""How many tallies are cached. An evicted one is recomputed on its next use."""
DENSE_SIZE = 64
"""How many tallies keep their arrays, which have one entry per node."""
CHANGE_LOG_SIZE = 8192
"""How many pod additions and removals are logged. A tally that missed more is recomputed."""
RECOUNT_STEPS = 8
"""The fixed cost of counting a tally again, in replayed changes."""


def count_at[Key: Hashable](counts: dict[Key, dict[int, int]], key: Key, row: int, delta: int) -> None:
    """Add to a key's count on a row. A count of zero is removed."""
    rows = counts.setdefault(key, {})
    count = rows.get(row, 0) + delta
    if count:
        rows[row] = count
    else:
        rows.pop(row, None)
        if not rows:
            del counts[key]


class _Domains:
    """Sums by label code, valid for one version of the label's column. The last sum is always 0."""

    __slots__ = ("sums", "version")

    def __init__(self, sums: Counts, version: int) -> None:
        self.sums = sums
        self.version = version


class RunningTally:
    """Implements `Tally` over all rows."""

    __slots__ = ("_column", "_domains", "_labels", "_sums", "_weights", "counted", "seen", "total", "weigh")

    def __init__(self, weigh: Weigh, labels: LabelColumns) -> None:
        self.seen = -1
        self.total = self.counted = 0
        self.weigh = weigh
        self._weights: dict[Neighbour, int] = {}
        self._labels = labels
        self._sums: dict[int, int] = {}
        self._column: Counts | None = None
        self._domains: dict[str, _Domains] = {}

    def drop_arrays(self) -> None:
        """Free the arrays. They are rebuilt from the sparse sums on demand."""
        self._column = None
        self._domains.clear()

    def weight(self, neighbour: Neighbour) -> int:
        """Return a pod's weight."""
        weight = self._weights.get(neighbour)
        if weight is None:
            if len(self._weights) >= CHANGE_LOG_SIZE:
                self._weights.clear()
            weight = self._weights[neighbour] = self.weigh(neighbour)
        return weight

    def count(self, placed: Mapping[Neighbour, Mapping[int, int]]) -> None:
        """Restart from the current pods, given as counts by row."""
        self.total = self.counted = 0
        self._sums.clear()
        self.drop_arrays()
        for neighbour, rows in placed.items():
            weight = self.weight(neighbour)
            for row, count in rows.items() if weight else ():
                self.add(row, weight, count)

    def add(self, row: int, weight: int, pods: int) -> None:
        """Add `pods` pods of the same weight to one row."""
        amount = weight * pods
        self.counted += pods
        self.total += amount
        self._sums[row] = self._sums.get(row, 0) + amount
        if self._column is not None and row < len(self._column):
            self._column[row] += amount
        for topology_key, domains in self._domains.items():
            if domains.version == self._labels.version(topology_key):  # otherwise they are recomputed on demand
                code = self._labels.codes(topology_key)[row]
                if code >= 0:
                    domains.sums[code] += amount

    def rows(self, size: int) -> Counts:
        """Return the sum of each row."""
        if self._column is None or len(self._column) < size:
            rows, amounts = self._sparse()
            self._column = np.zeros(max(size, int(rows.max(initial=0)) + 1), dtype=np.int64)
            self._column[rows] = amounts
        return self._column[:size]

    def _sparse(self) -> tuple[Counts, Counts]:
        sums = self._sums
        return np.fromiter(sums, np.int64, len(sums)), np.fromiter(sums.values(), np.int64, len(sums))

    def by_domain(self, topology_key: str) -> Counts:
        """See `Tally`."""
        domains = self._domains.get(topology_key)
        version = self._labels.version(topology_key)
        if domains is None or domains.version != version:
            rows, amounts = self._sparse()
            sums = np.zeros(len(self._labels.sizes(topology_key)), dtype=np.int64)
            np.add.at(sums, self._labels.codes(topology_key)[rows], amounts)
            sums[-1] = 0
            domains = self._domains[topology_key] = _Domains(sums, version)
        return domains.sums


class Tallies:
    """All tallies in use. Added and removed pods are logged, and each tally applies the log when it is queried."""

    def __init__(self, labels: LabelColumns) -> None:
        self._labels = labels
        self._tallies: OrderedDict[Hashable, RunningTally] = OrderedDict()
        self._dense: OrderedDict[RunningTally, None] = OrderedDict()
        self._placed: dict[Neighbour, dict[int, int]] = {}
        self._by_labels: LabelIndex[Neighbour] = LabelIndex()
        self._by_terms: SelectorIndex[Neighbour] = SelectorIndex()
        self._log: list[tuple[Neighbour, int, int]] = []
        self._changes = 0
        transient(self)

    def cache_clear(self) -> None:
        """Drop the log, which keeps deleted pods in memory. A tally that is behind is recounted."""
        self._log = []  # not in place: in a shared process, another thread calls this

    def change(self, neighbour: Neighbour, row: int, delta: int) -> None:
        """Record that a pod was added (1) or removed (-1)."""
        if neighbour not in self._placed:
            self._by_labels.add(neighbour, neighbour.namespace, neighbour.labels)
            self._by_terms.put(neighbour, term_selections(neighbour))
        count_at(self._placed, neighbour, row, delta)
        if neighbour not in self._placed:
            self._by_labels.discard(neighbour, neighbour.namespace, neighbour.labels)
            self._by_terms.put(neighbour, ())
        self._changes += 1
        self._log.append((neighbour, row, delta))
        if len(self._log) > CHANGE_LOG_SIZE:
            del self._log[: CHANGE_LOG_SIZE // 2]

    def get(self, key: Hashable, weighing: Callable[[], Weigh]) -> RunningTally:
        """Return the up-to-date tally for a key, creating it if necessary."""
        tally = self._tallies.get(key)
        if tally is None:
            tally = self._tallies[key] = RunningTally(weighing(), self._labels)
            if len(self._tallies) > CACHE_SIZE:
                self._tallies.popitem(last=False)
        else:
            self._tallies.move_to_end(key)
        if tally.seen != self._changes:
            self._catch_up(tally)
        self._dense[tally] = None
        self._dense.move_to_end(tally)
        if len(self._dense) > DENSE_SIZE:
            self._dense.popitem(last=False)[0].drop_arrays()
        return tally

    def _catch_up(self, tally: RunningTally) -> None:
        """Replay the changes that a tally has missed, or count it again if that takes fewer steps."""
        behind = self._changes - tally.seen
        log = self._log
        can_replay = tally.seen >= 0 and behind <= len(log)
        placed = {}
        steps = RECOUNT_STEPS
        for neighbour in () if can_replay and behind <= steps else self._candidates(tally.weigh):
            placed[neighbour] = self._placed[neighbour]
            steps += len(placed[neighbour])
            if can_replay and behind <= steps:
                break
        if can_replay and behind <= steps:
            for neighbour, row, delta in log[-behind:]:
                if weight := tally.weight(neighbour):
                    tally.add(row, weight, delta)
        else:
            tally.count(placed)
        tally.seen = self._changes

    def _candidates(self, weigh: Weigh) -> Iterator[Neighbour]:
        """Yield every placed neighbour that may have a weight."""
        if not isinstance(weigh, IndexedWeigh):
            yield from self._placed
            return
        for selection in weigh.selections:
            yield from self._by_labels.candidates(selection)
        if weigh.target is not None:
            yield from self._by_terms.selecting(weigh.target.namespace, weigh.target.labels)

    def clear(self) -> None:
        """Invalidate all tallies, because an input of their weights has changed."""
        self._tallies.clear()
        self._dense.clear()
