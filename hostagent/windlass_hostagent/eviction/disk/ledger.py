"""Finds out who took a disk's free space, from earlier measurements. Pure.

Size alone proves nothing: a large emptyDir may have been there for weeks when another program fills the disk. So the
question is who took the last half of the free space, whether that took seconds or months. The ledger keeps one
measurement for each level that the free space has passed on its way down, which makes a few dozen.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from windlass_hostagent.eviction.disk.holdings import Holding, Kind, counts_inodes

STEP_OF_CAPACITY = 0.02
STEP_OF_FLOOR = 0.2
"""A loss of free space counts from the smaller of these two shares."""
LEVEL_OF_FREE = 0.2
"""With much free space, the levels are this share of it apart."""
GROWTH_OF_STEP = 0.25
NEARLY_FULL = 1 / 3
"""Below this share of the floor, a declared size no longer protects a writer, and its kept layers are deleted."""


@dataclass(frozen=True, slots=True)
class Gauge:
    """One signal now. The node is short of it while `free` is below `floor`."""

    free: int
    capacity: int
    floor: int

    @property
    def step(self) -> float:
        """The smallest loss that matters."""
        return max(1.0, min(self.capacity * STEP_OF_CAPACITY, self.floor * STEP_OF_FLOOR))

    @property
    def is_nearly_full(self) -> bool:
        """Whether other pods' writes are about to fail."""
        return self.free < self.floor * NEARLY_FULL

    def is_far_from(self, free: int) -> bool:
        """Return whether an earlier amount of free space is another level."""
        return abs(free - self.free) >= max(self.step, min(free, self.free) * LEVEL_OF_FREE)


@dataclass(frozen=True, slots=True)
class Blame:
    """The holding that took the space. `must_stop` is whether its writer has to be stopped."""

    holding: Holding
    must_stop: bool


@dataclass(frozen=True, slots=True)
class _Level:
    free: int
    amounts: dict[str, int]


class Ledger:
    """The measurements of one signal."""

    def __init__(self, signal: str) -> None:
        self._signal = signal
        self._levels: list[_Level] = []
        self._last: _Level | None = None
        self._excused: dict[str, int] = {}
        """By key, the amount for which no running pod is responsible."""

    def is_due(self, gauge: Gauge) -> bool:
        """Return whether the free space has changed so much that the holdings must be measured."""
        return self._last is None or gauge.is_far_from(self._last.free)

    def record(self, gauge: Gauge, holdings: Sequence[Holding]) -> None:
        """Add a measurement."""
        now = _Level(gauge.free, {holding.key: holding.amount(self._signal) for holding in holdings})
        self._excused = {key: min(was, now.amounts[key]) for key, was in self._excused.items() if key in now.amounts}
        for holding in holdings:
            self._note_old_files(holding, gauge)
        self._last = now
        while self._levels and self._levels[-1].free < gauge.free:
            self._levels.pop()
        if not self._levels or gauge.is_far_from(self._levels[-1].free):
            self._levels.append(now)

    def _note_old_files(self, holding: Holding, gauge: Gauge) -> None:
        if self._last is None:
            if holding.kind is not Kind.POD:
                self.excuse(holding)
        elif holding.may_predate and holding.key not in self._last.amounts:
            amount = holding.amount(self._signal)
            if amount > self._last.free - gauge.free + gauge.step:  # more than the disk has lost
                for level in self._levels:
                    level.amounts[holding.key] = amount

    def excuse(self, holding: Holding) -> None:
        """Blame no later writer for what a holding has now. One of them may have come to clean it up."""
        self._excused[holding.key] = holding.amount(self._signal)

    def blame(self, gauge: Gauge, holdings: Sequence[Holding]) -> Blame | None:
        """Return who took the space, after `record`. None means that most of it went to other files."""
        before = self._baseline(gauge)
        lost = before.free - gauge.free

        def growth(holding: Holding) -> int:
            return max(0, holding.amount(self._signal) - before.amounts.get(holding.key, 0))

        if lost < gauge.step or 2 * sum(map(growth, holdings)) < lost:
            return None
        top = max(holdings, key=growth)
        amount = top.amount(self._signal)
        own_growth = min(growth(top), amount - self._excused.get(top.key, 0))
        is_entitled = not counts_inodes(self._signal) and amount <= top.declared_bytes
        is_protected = is_entitled and not gauge.is_nearly_full
        return Blame(top, must_stop=own_growth >= gauge.step * GROWTH_OF_STEP and not is_protected)

    def _baseline(self, gauge: Gauge) -> _Level:
        """Return the last level with twice the free space, else the highest one that was no shortage."""
        wanted = max(2 * gauge.free, gauge.free + gauge.step)
        for level in reversed(self._levels):
            if level.free >= wanted:
                return level
        highest = self._levels[0]
        return highest if highest.free >= gauge.floor else _Level(gauge.capacity, {})
