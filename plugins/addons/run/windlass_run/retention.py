"""How long a run's files stay in the cluster. The API server imports this module. Pure.

A run with files has no TTL until it is fetched, unless its user has chosen one. So nothing has to run to keep it.
"""

from datetime import datetime, timedelta

from windlass import Obj
from windlass.clock import parse_rfc3339
from windlass.objects import annotations_of, labels_of
from windlass_run import names

DAY_SECONDS = 24 * 3600
FORMER_SECONDS = 14 * DAY_SECONDS
"""The TTL that versions up to 0.6.0 give a run with files."""


def is_unfetched(job: Obj) -> bool:
    """Return whether deleting a run's Job may delete the only copy of a result."""
    annotations = annotations_of(job)
    if names.FETCHED in annotations:
        return False
    # A stored run may show its fetch only by the shortened time.
    is_shortened = job["spec"].get("ttlSecondsAfterFinished") == DAY_SECONDS and names.KEEP not in annotations
    has_output = names.OUTPUT in annotations and not is_shortened
    has_directory = names.DIRECTORY in annotations and names.NO_LAUNCHER not in annotations
    return has_directory or has_output


def set_period(job: Obj, keep_seconds: int) -> None:
    """Make a new run with files stay for the time that its user has chosen, or with 0 until it is fetched."""
    annotations = job["metadata"]["annotations"]
    if keep_seconds:
        annotations[names.KEEP] = "true"
        job["spec"]["ttlSecondsAfterFinished"] = keep_seconds
    else:
        annotations[names.UNTIL_FETCHED] = "true"
        job["spec"].pop("ttlSecondsAfterFinished", None)


def has_default_period(job: Obj) -> bool:
    """Return whether a run with files has the TTL with which any version submits it by default."""
    annotations = annotations_of(job)
    seconds = job["spec"].get("ttlSecondsAfterFinished")
    if seconds is None:
        return names.UNTIL_FETCHED in annotations
    return seconds == FORMER_SECONDS and names.KEEP not in annotations


def would_expire_unfetched(job: Obj) -> bool:
    """Return whether a run has a TTL that its user has not chosen, although it is not fetched."""
    has_ttl = job["spec"].get("ttlSecondsAfterFinished") is not None
    return names.LABEL in labels_of(job) and has_ttl and has_default_period(job) and is_unfetched(job)


def expiring_patch() -> Obj:
    """Return the merge patch after which a run is deleted a day after its end."""
    return {"metadata": {"annotations": {names.UNTIL_FETCHED: None}}, "spec": {"ttlSecondsAfterFinished": DAY_SECONDS}}


def correction_of(job: Obj) -> Obj | None:
    """Return the merge patch that gives a run the right TTL, or None if it has it."""
    if would_expire_unfetched(job):
        return {"metadata": {"annotations": {names.UNTIL_FETCHED: "true"}}, "spec": {"ttlSecondsAfterFinished": None}}
    if names.UNTIL_FETCHED in annotations_of(job) and has_default_period(job) and not is_unfetched(job):
        return expiring_patch()
    return None


def expiry_of(job: Obj) -> datetime | None:
    """Return when a finished run is deleted, in local time, or None if it stays."""
    seconds = job["spec"].get("ttlSecondsAfterFinished")
    for condition in (job.get("status") or {}).get("conditions") or ():
        ended = condition.get("lastTransitionTime")
        if condition["type"] in ("Complete", "Failed") and ended and seconds is not None:
            return (parse_rfc3339(ended) + timedelta(seconds=seconds)).astimezone()
    return None


def period_of(job: Obj) -> str:
    """Return how long the files of an unfetched run stay, for a message."""
    seconds = job["spec"].get("ttlSecondsAfterFinished")
    if seconds is None:
        return "until you fetch them"
    units = {"days": DAY_SECONDS, "hours": 3600, "minutes": 60}
    period = next((f"{seconds // size} {unit}" for unit, size in units.items() if seconds >= 2 * size), f"{seconds} s")
    return f"for {period} after it ends"
