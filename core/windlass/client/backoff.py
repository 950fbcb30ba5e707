"""Delays for retries. They are random, so that clients that failed together do not retry together."""

import random

MAX_DOUBLINGS = 32
"""A float power overflows after about 1,000 failures."""


def jittered(seconds: float) -> float:
    """Return a random delay between half of `seconds` and all of it."""
    return random.uniform(seconds / 2, seconds)  # noqa: S311 - jitter


class Backoff:
    """A jittered delay that doubles with each consecutive failure."""

    def __init__(self, first_seconds: float, max_seconds: float) -> None:
        self._first_seconds = first_seconds
        self._max_seconds = max_seconds
        self._failures = 0

    def next_seconds(self) -> float:
        """Count a failure, and return the delay before the next attempt."""
        longest = self._first_seconds * 2.0 ** min(self._failures, MAX_DOUBLINGS)
        self._failures += 1
        return jittered(min(longest, self._max_seconds))

    def reset(self) -> None:
        """Start again at the first delay, after a success."""
        self._failures = 0
