"""Divides the usage of a period into equal steps, for a plot."""

import math
from collections.abc import AsyncIterator

from windlass import Obj
from windlass_history.server.records import overlap_seconds

MAX_STEPS = 200


class Timeline:
    """The mean number of pods, CPU cores and devices in each step, for each value of the records' field `by`."""

    def __init__(self, by: str, since: float, until: float, steps: int) -> None:
        self._by = by
        self._since = since
        self._steps = steps
        self._step_seconds = (until - since) / steps
        self._groups: dict[str, Obj] = {}

    @property
    def series(self) -> list[Obj]:
        """The groups by name."""
        return [{"name": name, **group} for name, group in sorted(self._groups.items())]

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

    def _zeros(self) -> list[float]:
        return [0.0] * self._steps
