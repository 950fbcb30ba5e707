"""Deletes finished Jobs after their `ttlSecondsAfterFinished`."""

from contextlib import suppress

from windlass import ConflictError, Obj
from windlass.apis.resources import JOBS
from windlass.client import own_key, split_key
from windlass.clock import Age
from windlass.controllers.keyed import KeyedController, delete_existing
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.job.notifications import NotificationDelays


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
        self._delays = NotificationDelays(context.clock)
        self.loop.feed(self._jobs, own_key)

    async def reconcile(self, key: str) -> float | None:
        """Delete a Job whose TTL has expired, or requeue it for that time."""
        job = self._jobs.get(*split_key(key))
        left = seconds_left(job, self._ages.of(key)) if job is not None else None
        if job is None or left is None:
            self._ages.forget(key)
            self._delays.update(key, ())
            return None
        left = max([left, *self._delays.update(key, [job]).values()])
        if left > 0:
            return left
        version = job["metadata"]["resourceVersion"]  # guards against a TTL that was raised a moment ago
        with suppress(ConflictError):
            await delete_existing(self._client, JOBS, job, propagation_policy="Foreground", resource_version=version)
        return None
