"""The current failures of one plugin in one process."""

import time
from collections.abc import Hashable
from dataclasses import dataclass
from datetime import UTC, datetime

KEPT = 100
MESSAGE_LENGTH = 8192
KEPT_SECONDS = 3600.0
"""How long a failure that does not recur is reported. It is longer than the longest back-off of a work queue."""
PAUSE_SECONDS = 300.0
"""How long a call is not repeated after it was interrupted. Otherwise it would block the event loop again at once."""


@dataclass(frozen=True, slots=True)
class Failure:
    """A call that has failed or is overdue. `subject` is the object that it was for, or ''."""

    call: str
    subject: str
    message: str
    since: datetime
    expires: float


class Failures:
    """Keeps the latest failure of each call and subject. Any thread may use it."""

    def __init__(self) -> None:
        self._failed: dict[tuple[str, str], Failure] = {}
        self._overdue: dict[Hashable, Failure] = {}
        self._paused_until: dict[tuple[str, str], float] = {}

    def add(self, call: str, subject: str, message: str) -> None:
        """Record a failed call."""
        now = time.monotonic()
        earlier = self._failed.pop((call, subject), None)
        since = earlier.since if earlier and earlier.expires > now else datetime.now(UTC)
        self._failed[call, subject] = Failure(call, subject, message[:MESSAGE_LENGTH], since, now + KEPT_SECONDS)
        for key in list(self._failed)[:-KEPT]:
            self._failed.pop(key, None)

    def resolve(self, call: str, subject: str) -> None:
        """Forget a failure, because the call has since succeeded for the same subject."""
        self._failed.pop((call, subject), None)

    def forget(self, subject: str) -> None:
        """Forget the failures of a subject that needs no more calls."""
        for key in list(self._failed):
            if key[1] == subject:
                self._failed.pop(key, None)
                self._paused_until.pop(key, None)

    def add_overdue(self, token: Hashable, call: str, subject: str, message: str) -> None:
        """Record a call that is still running, until `end_overdue` gets the same token."""
        self._overdue[token] = Failure(call, subject, message, datetime.now(UTC), float("inf"))

    def end_overdue(self, token: Hashable) -> bool:
        """Forget a call that has ended, and return whether it was overdue."""
        return self._overdue.pop(token, None) is not None

    def pause(self, call: str, subject: str) -> None:
        """Make `is_paused` true for `PAUSE_SECONDS`."""
        self._paused_until[call, subject] = time.monotonic() + PAUSE_SECONDS

    def is_paused(self, call: str, subject: str) -> bool:
        """Return whether a call must not be made yet."""
        return bool(self._paused_until) and self._paused_until.get((call, subject), 0.0) > time.monotonic()

    def current(self) -> list[Failure]:
        """Return the failures, the oldest first. A failure that recurs keeps its place, so that a report is stable."""
        now = time.monotonic()
        found = [*list(self._overdue.values()), *list(self._failed.values())]
        return sorted((failure for failure in found if failure.expires > now), key=lambda failure: failure.since)
