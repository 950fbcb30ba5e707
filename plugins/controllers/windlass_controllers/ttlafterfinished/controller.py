"""Deletes finished Jobs after their `ttlSecondsAfterFinished`."""

from contextlib import suppress

from windlass import ConflictError, Obj
from windlass.apis.resources import JOBS
from windlass.client import own_key, split_key
from windlass.clock import Age
from windlass.controllers.keyed import KeyedController, delete_existing
from windlass.objects import annotations_of, is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext

NOTIFY = "windlass.dev/notify"
NOTIFY_SECONDS = 30
"""How long one manager must have seen a finished Job that requests a notification, so that its message is stored.

A finalizer would keep such Jobs forever in a cluster without the plugin that sends them.
"""


def seconds_left(job: Obj, age: Age) -> float | None:
    """Return the seconds until a finished Job expires, or None if it is unfinished or has no TTL. Pure."""
    ttl = job["spec"].get("ttlSecondsAfterFinished")
    if ttl is None or is_being_deleted(job):
        return None
    for condition in (job.get("status") or {}).get("conditions") or ():
        if condition["type"] in {"Complete", "Failed"} and condition.get("status") == "True":
            return int(ttl) - age(condition["lastTransitionTime"])
    return None


class TtlAfterFinishedController(KeyedController):
    """A key is one Job."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("ttlafterfinished", context)
        self._jobs = context.informers.informer(JOBS)
        self._first_seen: dict[str, tuple[str, float]] = {}
        """By key, the UID of a finished Job and the monotonic time."""
        self.loop.feed(self._jobs, own_key)

    async def reconcile(self, key: str) -> float | None:
        """Delete a Job whose TTL has expired, or requeue it for that time."""
        job = self._jobs.get(*split_key(key))
        left = seconds_left(job, self._ages.of(key)) if job is not None else None
        if job is None or left is None:
            self._ages.forget(key)
            self._first_seen.pop(key, None)
            return None
        left = max(left, self._seconds_for_notification(key, job))
        if left > 0:
            return left
        version = job["metadata"]["resourceVersion"]  # guards against a TTL that was raised a moment ago
        with suppress(ConflictError):
            await delete_existing(self._client, JOBS, job, propagation_policy="Foreground", resource_version=version)
        return None

    def _seconds_for_notification(self, key: str, job: Obj) -> float:
        if annotations_of(job).get(NOTIFY) not in ("true", "failure"):
            return 0
        now = self._clock.monotonic()
        uid = job["metadata"]["uid"]
        if key not in self._first_seen or self._first_seen[key][0] != uid:
            self._first_seen[key] = uid, now
        return self._first_seen[key][1] + NOTIFY_SECONDS - now
