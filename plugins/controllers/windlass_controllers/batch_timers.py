"""Timers for writes that describe many pods, and that can wait for further changes.

The delay grows with the number of pods whose objects are waiting, so a larger burst does not cause more writes per pod.
"""

from typing import NamedTuple

from windlass import Clock

FEW_PODS = 20
"""An object with no more pods than this is written at once."""
SECONDS_PER_POD = 0.01
MAX_DELAY_SECONDS = 5.0
DUE_WITHIN_SECONDS = 0.001
"""A timer may fire slightly early."""


class _Batch(NamedTuple):
    due: float
    pods: int


class BatchTimers:
    """The timers of one controller, by key. Call `stop` when an object is written or deleted."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._batches: dict[str, _Batch] = {}
        self._waiting_pods = 0

    def seconds_left(self, key: str, pods: int) -> float:
        """Start a key's timer unless it is running, and return its remaining time."""
        now = self._clock.monotonic()
        if key not in self._batches:
            self._waiting_pods += pods
            delay = min(MAX_DELAY_SECONDS, self._waiting_pods * SECONDS_PER_POD)
            self._batches[key] = _Batch(now + delay, pods)
        left = self._batches[key].due - now
        return left if left > DUE_WITHIN_SECONDS else 0.0

    def stop(self, key: str) -> None:
        """Stop a key's timer, if it has one."""
        batch = self._batches.pop(key, None)
        if batch is not None:
            self._waiting_pods -= batch.pods
