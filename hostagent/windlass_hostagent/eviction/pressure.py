"""How long shortages have lasted, and the node's conditions that follow from them."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from windlass import Clock
from windlass_hostagent.eviction.thresholds import CONDITIONS, Shortage

DISK_PRESSURE = "DiskPressure"
TRANSITION_SECONDS = 300.0
"""The kubelet's default. It keeps a condition from flapping while a signal oscillates around its threshold."""
AMPLE_SECONDS = 60.0
"""How long a condition lasts once its signals are far from their thresholds, so that it is still noticed."""


@dataclass(slots=True)
class Pressure:
    """The node's pressure conditions. A condition stays true for `TRANSITION_SECONDS` after its last shortage."""

    seen: dict[str, float] = field(default_factory=dict)

    def note(self, found: Sequence[Shortage], now: float) -> None:
        """Record the shortages of one check."""
        for shortage in found:
            self.seen[CONDITIONS[shortage.signal]] = now

    def note_ample(self, kind: str, now: float) -> None:
        """Record that all signals of a condition are far from their thresholds."""
        if kind in self.seen and now - self.seen[kind] >= AMPLE_SECONDS:
            del self.seen[kind]

    def conditions(self, now: float) -> dict[str, bool]:
        """Return every pressure condition of a Node."""
        return {
            kind: kind in self.seen and now - self.seen[kind] < TRANSITION_SECONDS
            for kind in ("MemoryPressure", DISK_PRESSURE, "PIDPressure")
        }


class GracePeriods:
    """Remembers since when each threshold has been crossed."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._since: dict[tuple[str, float], float] = {}

    def due(self, found: Sequence[Shortage]) -> list[Shortage]:
        """Return the shortages that have outlasted their grace period, and forget those that are resolved."""
        now = self._clock.monotonic()
        self._since = {key: self._since.get(key, now) for key in ((s.signal, s.grace_seconds) for s in found)}
        return [s for s in found if now - self._since[s.signal, s.grace_seconds] >= s.grace_seconds]
