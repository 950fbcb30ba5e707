"""Delays that double, for retries and polls.

A loop keeps a `Backoff`. Code that already records its failures or its last delay calls `doubled`.
"""

import math
import random

__all__ = ["Backoff", "doubled"]

MAX_DOUBLINGS = 64
"""A float power overflows after about 1,000."""


def doubled(seconds: float, *, times: int = 1, max_seconds: float = math.inf) -> float:
    """Return a delay that has doubled so many times, up to a limit."""
    return min(seconds * 2.0 ** min(times, MAX_DOUBLINGS), max_seconds)


def jittered(seconds: float) -> float:
    """Return between half of a delay and all of it, so that clients that failed together do not retry together."""
    return random.uniform(seconds / 2, seconds)  # noqa: S311 - jitter


class Backoff:
    """A delay that grows by `factor` with each use, up to a limit. `attempts` counts the uses since the last reset."""

    def __init__(self, first_seconds: float, max_seconds: float = math.inf, *, factor: float = 2.0) -> None:
        self._first_seconds = first_seconds
        self._max_seconds = max_seconds
        self._factor = factor
        self._seconds = first_seconds
        self.attempts = 0

    def next_seconds(self) -> float:
        """Return the delay before the next attempt."""
        seconds = min(self._seconds, self._max_seconds)
        self._seconds = seconds * self._factor
        self.attempts += 1
        return seconds

    def reset(self) -> None:
        """Start again at the first delay, after a success."""
        self._seconds = self._first_seconds
        self.attempts = 0
