"""Parses and formats the completion indexes of Indexed Jobs. Pure."""

from bisect import bisect_right, insort
from collections.abc import Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet
from itertools import chain
from operator import attrgetter
from typing import Any

from windlass.objects import annotations_of

ANNOTATION = "batch.kubernetes.io/job-completion-index"
FAILURES = "batch.kubernetes.io/job-index-failure-count"
IGNORED = "batch.kubernetes.io/job-index-ignored-failure-count"
_start = attrgetter("start")


class IndexSet(AbstractSet[int]):
    """Indexes as sorted, disjoint intervals. A Job may have 2**31 - 1 of them, so only iteration visits each one."""

    def __init__(self, intervals: Iterable[range] = ()) -> None:
        self.intervals: list[range] = []
        for interval in sorted(filter(None, intervals), key=_start):
            if self.intervals and interval.start <= self.intervals[-1].stop:
                last = self.intervals[-1]
                self.intervals[-1] = range(last.start, max(last.stop, interval.stop))
            else:
                self.intervals.append(interval)

    def __contains__(self, index: object) -> bool:
        if not isinstance(index, int):
            return False
        position = bisect_right(self.intervals, index, key=_start)
        return position > 0 and index in self.intervals[position - 1]

    def __iter__(self) -> Iterator[int]:
        return chain.from_iterable(self.intervals)

    def __len__(self) -> int:
        return sum(map(len, self.intervals))

    def add(self, index: int) -> None:
        """Add one index."""
        if index not in self:
            insort(self.intervals, range(index, index + 1), key=_start)

    def union(self, other: IndexSet) -> IndexSet:
        """Return the indexes that are in either set."""
        return IndexSet([*self.intervals, *other.intervals])

    def complement(self, completions: int) -> IndexSet:
        """Return the indexes below `completions` that are not in the set."""
        starts = [0, *(interval.stop for interval in self.intervals)]
        stops = [*(min(interval.start, completions) for interval in self.intervals), completions]
        return IndexSet(map(range, starts, stops, strict=False))


def parse_indexes(text: str | None, completions: int) -> IndexSet:
    """Parse text such as `1,3-5`. Invalid parts and indexes beyond `completions` are ignored."""
    found = []
    for part in (text or "").split(","):
        first, _, last = part.partition("-")
        if first.isdecimal() and (not last or last.isdecimal()):
            found.append(range(int(first), min(int(last or first) + 1, completions)))
    return IndexSet(found)


def format_indexes(indexes: Iterable[int]) -> str:
    """Format a set as ranges. Two consecutive indexes are listed separately, as in Kubernetes."""
    intervals = indexes.intervals if isinstance(indexes, IndexSet) else (range(index, index + 1) for index in indexes)
    runs = IndexSet(intervals).intervals  # `add` does not join neighbours
    return ",".join(f"{run[0]}-{run[-1]}" if len(run) > 2 else ",".join(map(str, run)) for run in runs)


def index_of(pod: Mapping[str, Any]) -> int | None:
    """Return a pod's index; None when it has none."""
    return _number(pod, ANNOTATION)


def failures_of(pod: Mapping[str, Any]) -> tuple[int, int]:
    """Return the counted and the ignored failures of the pod's index before that pod."""
    return _number(pod, FAILURES) or 0, _number(pod, IGNORED) or 0


def _number(pod: Mapping[str, Any], annotation: str) -> int | None:
    text = str(annotations_of(pod).get(annotation) or "")
    return int(text) if text.isdecimal() else None
