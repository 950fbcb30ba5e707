"""Slow work that runs beside the syncs, such as a provider's calls. Only a sync writes the results to a pool."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from windlass import Clock, WindlassError
from windlass.backoff import doubled

FIRST_RETRY_SECONDS = 10.0
MAX_RETRY_SECONDS = 1800.0


def backoff_seconds(failures: int, most: float = MAX_RETRY_SECONDS) -> float:
    """Return the pause after so many failures in a row."""
    return doubled(FIRST_RETRY_SECONDS, times=failures - 1, max_seconds=most)


@dataclass
class Operation[T]:
    """One call. Its times are on the monotonic clock. `failures` counts it and the failed calls just before it."""

    started: float
    failures: int = 0
    ended: float | None = None
    result: T | None = None
    error: str = ""

    @property
    def has_succeeded(self) -> bool:
        """Whether it has ended without an error."""
        return self.ended is not None and not self.error


class Operations:
    """Starts operations in a task group, and requests a sync when one ends."""

    def __init__(self, group: asyncio.TaskGroup, clock: Clock, wake: Callable[[], None]) -> None:
        self._group = group
        self._clock = clock
        self._wake = wake

    def start[T](self, work: Callable[[], Awaitable[T]], previous: Operation[T] | None = None) -> Operation[T]:
        """Return the operation that will get the result."""
        operation = Operation[T](self._clock.monotonic(), previous.failures if previous else 0)
        self._group.create_task(self._run(operation, work))
        return operation

    def is_due[T](self, previous: Operation[T] | None, seconds: float, most: float) -> bool:
        """Return whether to repeat a call: `seconds` after a success, and with a back-off up to `most` otherwise."""
        if previous is None:
            return True
        pause = backoff_seconds(previous.failures, most) if previous.error else seconds
        return previous.ended is not None and self._clock.monotonic() >= previous.ended + pause

    async def _run[T](self, operation: Operation[T], work: Callable[[], Awaitable[T]]) -> None:
        try:
            operation.result = await work()
            operation.failures = 0
        except (WindlassError, OSError) as error:
            operation.error = " ".join(str(error).split()) or type(error).__name__
            operation.failures += 1
        operation.ended = self._clock.monotonic()
        self._wake()
