"""Decides whether and when an exited container restarts. Pure.

As in the kubelet, the first restart is immediate. The delay then doubles from 10 s to 5 min, and is reset after the
container has run for 10 min. It counts from the container's exit.
"""

from dataclasses import dataclass

from windlass.backoff import doubled

INITIAL_SECONDS = 10.0
MAX_SECONDS = 300.0
RESET_SECONDS = 600.0
SETTLE_SECONDS = 1.0
"""An exit is the container's own if its sandbox outlives it by this long. A machine that shuts down stops both."""


@dataclass(frozen=True, slots=True)
class BackOff:
    """State of one container's (or image's) back-off: the current delay, and when it was last used."""

    delay_seconds: float
    updated_at: float


def should_restart(policy: str, exit_code: int) -> bool:
    """Return whether the restart policy restarts an exited container."""
    if policy == "Always":
        return True
    return policy == "OnFailure" and exit_code != 0


def next_back_off(entry: BackOff | None, now: float) -> BackOff:
    """Return the entry after one more start (or failed pull) at `now`."""
    if entry is None or now - entry.updated_at > RESET_SECONDS:
        return BackOff(INITIAL_SECONDS, now)
    return BackOff(doubled(entry.delay_seconds, max_seconds=MAX_SECONDS), now)


def capped(entry: BackOff, max_seconds: float) -> BackOff:
    """Return an entry whose delay is at most the node's maximum."""
    return BackOff(min(entry.delay_seconds, max_seconds), entry.updated_at)


def remaining_seconds(entry: BackOff | None, ended_at: float, now: float) -> float:
    """Return the remaining delay before the next start, or 0."""
    if entry is None or ended_at - entry.updated_at > RESET_SECONDS:
        return 0.0
    return min(entry.delay_seconds, max(0.0, ended_at + entry.delay_seconds - now))


def recovered_back_off(attempt: int, started_at: float) -> BackOff | None:
    """Rebuild an entry from a container's attempt number, for an agent that has just started.

    All times in this module are on the monotonic clock, so that a jump of the wall clock delays no restart.
    """
    if attempt <= 0:
        return None
    return BackOff(doubled(INITIAL_SECONDS, times=attempt - 1, max_seconds=MAX_SECONDS), started_at)
