"""The injected clock, and Kubernetes timestamps.

Use a `Clock` instead of the system's time, so that tests can control it.
"""

import math
import time
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from functools import lru_cache
from typing import NamedTuple, Protocol

MAX_SKEW_SECONDS = 60
"""Correct clocks differ by less than this."""
Age = Callable[[str], float]
"""Returns the seconds since a timestamp."""


class Clock(Protocol):
    """A source of time and delays. Implemented by `SystemClock` and `windlass.testing.clock.FakeClock`."""

    def now(self) -> datetime:
        """Return the wall-clock time as an aware datetime in UTC."""
        ...

    def monotonic(self) -> float:
        """Return monotonic time in seconds."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Wait for that many seconds on this clock."""
        ...


class SystemClock:
    """The machine's clock."""

    def now(self) -> datetime:
        """Return the wall-clock time as an aware datetime in UTC."""
        return datetime.now(UTC)

    def monotonic(self) -> float:
        """Return monotonic time in seconds."""
        return time.monotonic()

    async def sleep(self, seconds: float) -> None:
        """Wait that many seconds."""
        import asyncio  # noqa: PLC0415 - commands that only format times import this module too

        await asyncio.sleep(seconds)


def housekeeping(clock: Clock) -> Clock:
    """Return the clock for a heartbeat or poll that has no effect while nothing changes.

    In production that is `clock` itself. The test kit stops it once a cluster has been idle for two virtual minutes, so
    do not use it for a deadline.
    """
    return getattr(clock, "housekeeping", clock)


def rfc3339(moment: datetime) -> str:
    """Format a datetime as a Kubernetes `Time`: UTC, whole seconds, `Z`."""
    return _second(math.floor(moment.timestamp()))


@lru_cache(maxsize=64)
def _second(timestamp: int) -> str:
    """Format a second. It is cached, because thousands of objects may be created in one."""
    return datetime.fromtimestamp(timestamp, UTC).replace(tzinfo=None).isoformat() + "Z"


def rfc3339_micro(moment: datetime) -> str:
    """Format a datetime as a Kubernetes `MicroTime`: UTC, six decimals, `Z`."""
    return moment.astimezone(UTC).replace(tzinfo=None).isoformat(timespec="microseconds") + "Z"


def parse_rfc3339(text: str) -> datetime:
    """Parse a `Time`, a `MicroTime`, or an RFC 3339 timestamp with any offset. Raises ValueError."""
    moment = datetime.fromisoformat(text)
    if moment.tzinfo is None:
        raise ValueError(f"{text!r} has no UTC offset")
    return moment.astimezone(UTC)


def is_future(moment: datetime, now: datetime) -> bool:
    """Return whether a time that should have passed is so far ahead that a clock is wrong, or was."""
    return (moment - now).total_seconds() > MAX_SKEW_SECONDS


def chronological(timestamp: str, now: datetime) -> tuple[bool, str]:
    """Return a sort key, oldest first.

    A timestamp in the future is older than the others: the clock was set back since.
    """
    return bool(timestamp) and not is_future(parse_rfc3339(timestamp), now), timestamp


def wall_age(now: datetime) -> Age:
    """Return the `Age` that trusts the wall clock."""
    return lambda timestamp: (now - parse_rfc3339(timestamp)).total_seconds()


class Gap(NamedTuple):
    """A day or more in which Windlass did not run, or which the clock has skipped, in Unix time. Nothing ages in it."""

    start: float
    end: float


def gaps_of(clock: Clock) -> Sequence[Gap]:
    """Return a clock's gaps, the oldest first. The API server's, the manager's and the agent's know theirs."""
    find = getattr(clock, "gaps", None)
    return find() if find else ()


def seconds_in_gaps(gaps: Sequence[Gap], since: float) -> float:
    """Return how much of the time since a Unix time does not count."""
    return sum(max(0.0, gap.end - max(gap.start, since)) for gap in gaps)


def expiry_time(clock: Clock, seconds: float) -> datetime:
    """Return the time before which a stored time is more than that many seconds old, without the gaps."""
    limit = clock.now().timestamp() - seconds
    for gap in reversed(gaps_of(clock)):
        if limit < gap.end:
            limit -= gap.end - gap.start
    return datetime.fromtimestamp(max(limit, 0.0), UTC)


class Ages:
    """Measures the ages of stored timestamps, so that a jump of the clock neither ends a wait nor prolongs it.

    A timestamp is compared with the wall clock when it is first seen, and one from the future starts at 0. From then on
    it ages with the monotonic clock. While both agree within `MAX_SKEW_SECONDS`, the result is the wall clock's.
    A `Gap` does not count, so neither does a start with a clock that is weeks ahead.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._starts: dict[str, dict[str, float]] = {}

    def of(self, key: str) -> Age:
        """Return the `Age` for one sync of an object.

        Only the timestamps that it is given are remembered for the next.
        """
        now = self._clock.now()
        gaps = gaps_of(self._clock)
        monotonic = self._clock.monotonic()
        known = self._starts.pop(key, {})

        def age(timestamp: str) -> float:
            moment = parse_rfc3339(timestamp)
            claimed = (now - moment).total_seconds() - seconds_in_gaps(gaps, moment.timestamp())
            start = known.get(timestamp, monotonic - max(claimed, 0.0))
            self._starts.setdefault(key, {})[timestamp] = start
            measured = monotonic - start
            return claimed if abs(claimed - measured) <= MAX_SKEW_SECONDS else measured

        return age

    def forget(self, key: str) -> None:
        """Drop the timestamps of a deleted object."""
        self._starts.pop(key, None)
