"""Divides the usage of a period into equal steps, for a plot."""

import math
from collections import defaultdict
from collections.abc import AsyncIterator
from itertools import accumulate

from windlass import Obj
from windlass_history.server.records import overlap_seconds

MAX_STEPS = 200


class Level:
    """How much of something is in use over time."""

    def __init__(self) -> None:
        self._changes: defaultdict[float, float] = defaultdict(float)

    def add(self, start: float, end: float, amount: float) -> None:
        """Add an amount that is in use from `start` until just before `end`."""
        self._changes[start] += amount
        self._changes[end] -= amount

    @property
    def peak(self) -> float:
        """The most that was in use at one time."""
        levels = accumulate(self._changes[time] for time in sorted(self._changes))
        return round(max(levels, default=0), 3)  # a device is shared in thousandths


class Timeline:
    """The mean number of pods, CPU cores and devices in each step, for each value of the records' field `by`."""

    def __init__(self, by: str, since: float, until: float, steps: int) -> None:
        self._by = by
        self._since = since
        self._until = until
        self._steps = steps
        self._step_seconds = (until - since) / steps
        self._groups: dict[str, Obj] = {}
        self._pods = Level()
        self._devices: defaultdict[str, Level] = defaultdict(Level)

    @property
    def series(self) -> list[Obj]:
        """The groups by name."""
        return [{"name": name, **group} for name, group in sorted(self._groups.items())]

    @property
    def peaks(self) -> Obj:
        """The most pods and devices of all groups at one time. A step's mean hides whatever is shorter than it."""
        return {"pods": self._pods.peak, "devices": {name: level.peak for name, level in self._devices.items()}}

    async def counting(self, found: AsyncIterator[Obj], now: float) -> AsyncIterator[Obj]:
        """Add records while passing them on, so that the history is read only once."""
        async for record in found:
            self.add(record, now)
            yield record

    def add(self, record: Obj, now: float) -> None:
        """Add a pod. Its CPU time is taken as even over its life."""
        life = overlap_seconds(record, 0, record["finished"] or now)
        if not life:
            return
        self._add_to_levels(record, now)
        start = (record["started"] - self._since) / self._step_seconds
        end = start + life / self._step_seconds
        cores = (record["cpuSeconds"] or 0) / life
        group = self._groups.setdefault(record[self._by], {"pods": self._zeros(), "cpu": self._zeros(), "devices": {}})
        amounts = [(group["pods"], 1.0), (group["cpu"], cores)]
        for name, count in record["devices"].items():
            amounts.append((group["devices"].setdefault(name, self._zeros()), count))
        for step in range(max(math.floor(start), 0), min(math.ceil(end), self._steps)):
            share = min(end, step + 1) - max(start, step)
            for values, amount in amounts:
                values[step] += amount * share

    def _add_to_levels(self, record: Obj, now: float) -> None:
        start = max(record["started"], self._since)
        end = min(record["finished"] or now, self._until)
        if start >= end:
            return
        self._pods.add(start, end, 1)
        for name, count in record["devices"].items():
            self._devices[name].add(start, end, count)

    def _zeros(self) -> list[float]:
        return [0.0] * self._steps
