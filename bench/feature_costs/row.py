"""What is measured of one feature."""

import statistics
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import NamedTuple

GROWTH = 10


class Row(NamedTuple):
    feature: str
    size: int
    """The small input. The large one is `GROWTH` times as large."""
    items: str
    """What `size` counts, such as "files"."""
    unit: str
    """What the cost counts, such as "ms CPU" or "requests"."""
    peer: str
    """The best program for the job, or the engine that Windlass drives. It is empty if there is none."""
    prepare: Callable[[int], AbstractContextManager[list[Callable[[], float]]]]
    """Creates an input of a size, and yields Windlass's function and the peer's. A call returns one run's cost."""


def costs(row, size, rounds):
    """Return the median cost of each side. They run in turns, and the first turn only fills their caches."""
    with row.prepare(size) as sides:
        turns = [[side() for side in sides] for _ in range(1 + rounds)]
    return [statistics.median(series) for series in zip(*turns[1:], strict=True)]
