"""When to call a zone's provider, so that a failing or a large zone stays within the vendor's rate limits.

It is kept in memory, so a new leader checks each host once.
"""

import random
from collections.abc import Hashable, Iterable, Mapping
from typing import NamedTuple

from windlass import Clock
from windlass.backoff import doubled

FIRST_RETRY_SECONDS = 5.0
MAX_RETRY_SECONDS = 900.0
MAX_PAUSE_SECONDS = 60.0
"""After a failure of the zone, all tasks pause. After that of one name, only the retries do."""
JITTER = 0.2
"""Also separates two clusters that have yielded a host to each other."""


class _Slot(NamedTuple):
    goal: Hashable
    due: float
    failures: int


class Schedule:
    """Each task has a key and a goal. It is due at once if its goal is new, and otherwise when its last result says."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._slots: dict[str, _Slot] = {}
        self._settings: Hashable = None
        self._failures = 0
        self._paused_until = 0.0
        self._retries_paused_until = 0.0
        self._limited_until = 0.0

    def note_settings(self, settings: Hashable) -> None:
        """Start over if the zone or its Secret has changed, because that may be a correction. A rate limit stays."""
        if settings != self._settings:
            self._settings = settings
            self._slots.clear()
            self._failures = 0
            self._paused_until = 0.0
            self._retries_paused_until = 0.0

    def due(self, goals: Mapping[str, Hashable]) -> list[str]:
        """Return the keys to work on now: new goals in their order, then checks, then what has failed most often."""
        self._slots = {key: slot for key, slot in self._slots.items() if key in goals and goals[key] == slot.goal}
        found = [key for key in goals if self._due_time(key) <= self._clock.monotonic()]
        return sorted(found, key=lambda key: self._slots[key].failures if key in self._slots else -1)

    def seconds_until_next(self, keys: Iterable[str]) -> float:
        """Return the time until one of some tasks is due."""
        return max(0.0, min(map(self._due_time, keys)) - self._clock.monotonic())

    def succeeded(self, key: str, goal: Hashable, again_seconds: float) -> None:
        """Record a task's success, and when to check it again."""
        self._failures = 0
        self._slots[key] = _Slot(goal, self._after(again_seconds), 0)

    def failed(self, key: str, goal: Hashable) -> None:
        """Back off from a task. Other retries wait too, because a key that may only read fails for every name."""
        failures = self._slots[key].failures if key in self._slots else 0
        self._slots[key] = _Slot(goal, self._after(_back_off(failures, MAX_RETRY_SECONDS)), failures + 1)
        self._retries_paused_until = self._after(_back_off(self._failures, MAX_PAUSE_SECONDS))
        self._failures += 1

    def pause(self, retry_after_seconds: float) -> None:
        """Pause all tasks, because the last failure was that of the whole zone."""
        self._paused_until = self._retries_paused_until
        self._limited_until = self._clock.monotonic() + retry_after_seconds

    def make_due(self, key: str) -> None:
        """Make a task due as soon as the zone's pause ends, unless it is backing off."""
        if key in self._slots and not self._slots[key].failures:
            del self._slots[key]

    def _due_time(self, key: str) -> float:
        slot = self._slots.get(key)
        own = slot.due if slot else 0.0
        if slot and slot.failures:
            own = max(own, self._retries_paused_until)
        return max(own, self._paused_until, self._limited_until)

    def _after(self, seconds: float) -> float:
        return self._clock.monotonic() + seconds * random.uniform(1 - JITTER, 1)  # noqa: S311


def _back_off(failures: int, limit_seconds: float) -> float:
    return doubled(FIRST_RETRY_SECONDS, times=failures, max_seconds=limit_seconds)
