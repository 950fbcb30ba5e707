"""Delays the deletion of a finished Job that requests a notification, so that its message is stored first.

A finalizer would keep such Jobs forever in a cluster without the plugin that sends them.
"""

from collections.abc import Iterable

from windlass import Clock, Obj
from windlass.objects import annotations_of
from windlass_controllers.job.plan import finished_as

NOTIFY = "windlass.dev/notify"
NOTIFY_SECONDS = 30
"""How long one manager must have seen the finished Job."""


class NotificationDelays:
    """Remembers when a controller first saw such Jobs, by the key of its queue."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._ends: dict[str, dict[str, float]] = {}

    def update(self, key: str, jobs: Iterable[Obj]) -> dict[str, float]:
        """Replace a key's Jobs. Return the seconds that those must stay which cannot be deleted yet, by UID."""
        now = self._clock.monotonic()
        earlier = self._ends.pop(key, {})
        ends = {}
        for job in jobs:
            if annotations_of(job).get(NOTIFY) in ("true", "failure") and finished_as(job):
                uid = job["metadata"]["uid"]
                ends[uid] = earlier.get(uid, now + NOTIFY_SECONDS)
        if ends:
            self._ends[key] = ends
        return {uid: end - now for uid, end in ends.items() if end > now}
