"""Parses eviction thresholds, and finds those that the node has crossed. Pure.

The syntax is the kubelet's: `memory.available<100Mi,nodefs.available<10%`. The grace period of a soft threshold is a
separate option: `memory.available=1m30s`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from windlass import ConfigError
from windlass.apimachinery import durations
from windlass.apimachinery.quantity import int_value
from windlass_hostagent.stats.sample import NodeSample, read_filesystem

DEFAULT_HARD = (
    "memory.available<100Mi,nodefs.available<10%,nodefs.inodesFree<5%,imagefs.available<15%,pid.available<10%"
)
CONDITIONS: Mapping[str, str] = {
    "memory.available": "MemoryPressure",
    "nodefs.available": "DiskPressure",
    "nodefs.inodesFree": "DiskPressure",
    "imagefs.available": "DiskPressure",
    "imagefs.inodesFree": "DiskPressure",
    "pid.available": "PIDPressure",
}
RESOURCES: Mapping[str, str] = {
    "memory.available": "memory",
    "nodefs.available": "ephemeral-storage",
    "nodefs.inodesFree": "inodes",
    "imagefs.available": "ephemeral-storage",
    "imagefs.inodesFree": "inodes",
    "pid.available": "pids",
}


@dataclass(frozen=True, slots=True)
class Threshold:
    """A signal must not fall below the absolute `minimum`, or below `fraction` of the capacity.

    A soft threshold may be crossed for `grace_seconds` before a pod is evicted. For a hard one it is 0.
    """

    signal: str
    minimum: int = 0
    fraction: float = 0.0
    grace_seconds: float = 0.0

    def floor(self, capacity: int) -> int:
        """Return the minimum amount that must be available."""
        return self.minimum or int(capacity * self.fraction)


@dataclass(frozen=True, slots=True)
class Shortage:
    """A crossed threshold: `available` is below `floor`."""

    signal: str
    available: int
    capacity: int
    floor: int
    grace_seconds: float = 0.0

    @property
    def resource(self) -> str:
        """The name of the resource in pod specs and messages."""
        return RESOURCES[self.signal]


def parse_thresholds(text: str) -> list[Threshold]:
    """Parse thresholds. Raises ConfigError naming the part that is wrong."""
    return [_parse(part.strip()) for part in text.split(",") if part.strip()]


def _parse(part: str) -> Threshold:
    signal, less, value = part.partition("<")
    if not less or signal not in CONDITIONS:
        known = ", ".join(sorted(CONDITIONS))
        raise ConfigError(
            f"eviction threshold {part!r}: expected SIGNAL<QUANTITY or SIGNAL<PERCENT%, where SIGNAL is one of {known}"
        )
    try:
        if not value.endswith("%"):
            return Threshold(signal, minimum=int_value(value))
        percent = float(value[:-1])
    except ValueError as error:
        raise ConfigError(f"eviction threshold {part!r}: {value!r} is not a quantity or a percentage") from error
    if not 0 < percent < 100:
        raise ConfigError(f"eviction threshold {part!r}: the percentage must be between 0 and 100")
    return Threshold(signal, fraction=percent / 100)


def _grace_period(text: str) -> tuple[str, float]:
    signal, _, value = text.partition("=")
    problem = f"eviction grace period {text!r}: expected SIGNAL=DURATION, such as memory.available=1m30s"
    try:
        seconds = durations.parse(value)
    except ValueError as error:
        raise ConfigError(problem) from error
    if signal not in CONDITIONS or seconds < 0:
        raise ConfigError(problem)
    return signal, seconds


def parse_soft_thresholds(text: str, grace_periods: str) -> list[Threshold]:
    """Parse soft thresholds and their grace periods, `SIGNAL=1m30s`. Raises ConfigError for one without the other."""
    periods = dict(_grace_period(part.strip()) for part in grace_periods.split(",") if part.strip())
    found = parse_thresholds(text)
    missing = {threshold.signal for threshold in found} ^ periods.keys()
    if missing:
        raise ConfigError(
            f"soft eviction of {', '.join(sorted(missing))}: set both --eviction-soft and --eviction-soft-grace-period"
        )
    return [replace(threshold, grace_seconds=periods[threshold.signal]) for threshold in found]


def signals(sample: NodeSample) -> dict[str, tuple[int, int]]:
    """Return (available, capacity) of every signal that this node can measure."""
    found = {
        "memory.available": (sample.memory.available, sample.memory.total),
        "nodefs.available": (sample.nodefs.available, sample.nodefs.capacity),
        "imagefs.available": (sample.imagefs.available, sample.imagefs.capacity),
        "pid.available": (sample.max_pids - sample.pids, sample.max_pids),
    }
    for name, filesystem in (("nodefs.inodesFree", sample.nodefs), ("imagefs.inodesFree", sample.imagefs)):
        if filesystem.inodes:  # some file systems report no inode counts
            found[name] = (filesystem.inodes_free, filesystem.inodes)
    return found


def disk_floors(path: str, nodefs: str, imagefs: str, thresholds: Sequence[Threshold]) -> tuple[int, int]:
    """Return the bytes and inodes that must stay free on a path's file system. Blocks. Raises OSError."""
    watched = {"nodefs": nodefs, "imagefs": imagefs}
    device = Path(path).stat().st_dev
    found = read_filesystem(path)
    # The runtime may report a directory that it has not created yet, or one in another mount namespace.
    names = [name for name, place in watched.items() if Path(place).exists() and Path(place).stat().st_dev == device]

    def floor(measure: str, capacity: int) -> int:
        signal_names = [f"{name}.{measure}" for name in names]
        return max(
            (threshold.floor(capacity) for threshold in thresholds if threshold.signal in signal_names), default=0
        )

    return floor("available", found.capacity), floor("inodesFree", found.inodes)


def shortages(sample: NodeSample, thresholds: Sequence[Threshold]) -> list[Shortage]:
    """Return the crossed thresholds. Memory comes first, as in the kubelet."""
    found = []
    known = signals(sample)
    for threshold in thresholds:
        if threshold.signal not in known:
            continue
        available, capacity = known[threshold.signal]
        floor = threshold.floor(capacity)
        if available < floor:
            found.append(Shortage(threshold.signal, available, capacity, floor, threshold.grace_seconds))
    return sorted(found, key=lambda s: (s.resource != "memory", s.signal, s.grace_seconds))
