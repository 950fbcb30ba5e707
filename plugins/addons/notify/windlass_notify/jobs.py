"""Announces the end of the Jobs that ask for it. It follows their events, because a TTL may delete a Job at once."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial

from windlass import ApiError, ControllerContext, Obj, ObjView
from windlass.apis.resources import JOBS
from windlass.client import Informer
from windlass.logs import get_logger
from windlass.objects import annotations_of
from windlass_notify.api import change_status, diagnose_object, recipients
from windlass_notify.messages import MAX_QUEUED, enqueue, explanation, label, message
from windlass_notify.names import JOB_ANNOTATION, ON_END, ON_FAILURE, namespaces_of
from windlass_notify.runs import is_cancelled, results_of

PAUSE_SECONDS = 1.0
"""Between two writes, so that many Jobs share one."""
UID_CHARACTERS = 12
REPORTED_CONDITIONS = {ON_END: ("Complete", "Failed"), ON_FAILURE: ("Failed",)}
log = get_logger(__name__)


def requested_end(job: ObjView) -> Obj | None:
    """Return the condition with which a Job has ended, if it asks for a message about that."""
    wanted = REPORTED_CONDITIONS.get(annotations_of(job).get(JOB_ANNOTATION, ""), ())
    conditions = job.get("status", {}).get("conditions") or ()
    return next((entry for entry in conditions if entry["type"] in wanted and entry["status"] == "True"), None)


def announce_ends(status: Obj, ended: Mapping[str, Obj | None]) -> Obj:
    """Return a target's status with the messages that are new to it. A new target is not told of earlier Jobs."""
    known = set(status.get("jobs", ())) if status.get("followsJobs") else ended.keys()
    unreported = [text for uid, text in ended.items() if text and uid not in known]
    return enqueue(status, unreported) | {"jobs": sorted(ended), "followsJobs": True}


def _followed_by(target: Obj, targets: Sequence[Obj], jobs: Mapping[str, Obj]) -> dict[str, bool]:
    """Return the Jobs that a target records, and whether it gets a message for each.

    A target of the cluster records all, so that the removal of a member's target does not make old Jobs new to it.
    """
    own = namespaces_of(target)
    if own:
        return {uid: True for uid, job in jobs.items() if job["metadata"]["namespace"] in own}
    of_members = {namespace for other in targets for namespace in namespaces_of(other)}
    return {uid: job["metadata"]["namespace"] not in of_members for uid, job in jobs.items()}


class JobEnds:
    """Keeps the Jobs of all targets current."""

    def __init__(self, context: ControllerContext, targets: Informer) -> None:
        self._client = context.client
        self._clock = context.clock
        self._targets = targets
        self._jobs = context.informers.informer(JOBS)
        self._ended: dict[str, Obj] = {}
        self._deleted: set[str] = set()
        """Those of `_ended` to forget once every target has them."""
        self._changed = asyncio.Event()

    async def run(self) -> None:
        """Run until cancelled."""
        await self._jobs.wait_synced()
        self._ended.clear()
        stops = [
            self._jobs.on_event(self._note_job, replay=True),
            self._targets.on_event(self._note_target, replay=True),
        ]
        try:
            while await self._changed.wait():
                self._changed.clear()
                try:
                    await self._sync()
                except ApiError as error:
                    log.warning("notify_jobs_failed", error=str(error))
                    self._changed.set()
                await self._clock.sleep(PAUSE_SECONDS)
        finally:
            for stop in stops:
                stop()

    def _note_target(self, _type: str, _old: Obj | None, target: Obj | None) -> None:
        if target and not target.get("status", {}).get("followsJobs"):
            self._changed.set()

    def _note_job(self, _type: str, old: Obj | None, new: Obj | None) -> None:
        # After a new list, a Job that was created again under its name arrives as a change of the old one.
        if old and (new is None or _uid(new) != _uid(old)) and (_uid(old) in self._ended or requested_end(old)):
            self._ended.setdefault(_uid(old), old)
            self._deleted.add(_uid(old))
            self._changed.set()
        if new and _uid(new) not in self._ended and requested_end(new):
            self._ended[_uid(new)] = new
            self._changed.set()

    async def _sync(self) -> None:
        jobs = dict(self._ended)
        deleted = set(self._deleted)
        targets = recipients(self._targets)
        followed = {target["metadata"]["name"]: _followed_by(target, targets, jobs) for target in targets}
        unreported: set[str] = set()
        for target in targets:
            status = target.get("status", {})
            if status.get("followsJobs"):
                unreported |= followed[target["metadata"]["name"]].keys() - set(status.get("jobs", ()))
        messages = {}
        for index, uid in enumerate(uid for uid in jobs if uid in unreported):
            messages[uid] = await self._message(jobs[uid], may_diagnose=index < MAX_QUEUED)
        for name, its_jobs in followed.items():
            ended = {uid: messages.get(uid) if is_sent else None for uid, is_sent in its_jobs.items()}
            await change_status(self._client, name, partial(announce_ends, ended=ended))
        for uid in deleted:
            self._ended.pop(uid, None)
        self._deleted -= deleted

    async def _message(self, job: Obj, *, may_diagnose: bool) -> Obj:
        namespace = job["metadata"]["namespace"]
        name = job["metadata"]["name"]
        end = requested_end(job) or {}
        title = label("Job", namespace, name)
        footer = [*results_of(job), f"Time: {end.get('lastTransitionTime')}"]
        if is_cancelled(job):
            return message("info", f"{title}: Cancelled", ["The run was cancelled.", *footer])
        if end["type"] == "Complete":
            return message("success", f"{title}: Complete", ["The Job has succeeded.", *footer])
        diagnosis = None
        with suppress(ApiError):
            diagnosis = await diagnose_object(self._client, "Job.batch", namespace, name) if may_diagnose else None
        problems = [problem for problem in (diagnosis or {}).get("problems", ()) if problem["severity"] == "error"]
        fallback = [
            f"Cause: The Job failed ({end.get('reason')}): {end.get('message')}",
            f"Fix: Read `windlass logs job/{name} -n {namespace}`.",
        ]
        return message("failure", f"{title}: JobFailed", [*(explanation(problems) if problems else fallback), *footer])


def _uid(job: ObjView) -> str:
    return str(job["metadata"]["uid"][-UID_CHARACTERS:])
