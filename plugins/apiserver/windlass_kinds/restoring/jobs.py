"""Keeps work from being done twice."""

from copy import deepcopy

from windlass.apimachinery.types import ObjView
from windlass.apis.resources import CRONJOBS, JOBS, PODS
from windlass.objects import get_controller_of, is_being_deleted, is_condition_true
from windlass.plugin.interfaces.restore import Restore


def keep(restore: Restore) -> None:
    """Keep the Jobs finished that have completed since, and each CronJob's last run."""
    if restore.present is None:
        return
    unfinished = {job["metadata"]["uid"] for job in restore.objects.of(JOBS) if not _has_finished(job)}
    completed = (job for job in restore.present.of(JOBS) if _is(job, "Complete") and not is_being_deleted(job))
    uids = unfinished.intersection(job["metadata"]["uid"] for job in completed)
    restore.note("keep Jobs completed", restore.keep_present(JOBS, lambda job: job["metadata"]["uid"] in uids))
    if uids:
        restore.keep_present(PODS, lambda pod: (get_controller_of(pod) or {}).get("uid") in uids)
    for cron_job in restore.objects.of(CRONJOBS):
        status = deepcopy((restore.present.counterpart(CRONJOBS, cron_job) or {}).get("status", {}))
        # The restore deletes a newer Job, so a run that is still active must be repeated.
        if status and not status.get("active"):
            cron_job.setdefault("status", {}).update(status)


def silence(restore: Restore) -> None:
    """Suspend the work that the original does."""
    jobs = [job for job in restore.objects.of(JOBS) if not _has_finished(job)]
    for kind, objects in (("CronJobs", restore.objects.of(CRONJOBS)), ("Jobs", jobs)):
        for obj in objects:
            obj["spec"]["suspend"] = True
        restore.note(f"suspend {kind}", map(restore.name_of, objects))


def _has_finished(job: ObjView) -> bool:
    return _is(job, "Complete") or _is(job, "Failed")


def _is(job: ObjView, condition: str) -> bool:
    return is_condition_true(job.get("status", {}).get("conditions"), condition)
