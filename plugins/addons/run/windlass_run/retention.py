"""How long a run's files stay in the cluster. The API server imports this module. Pure."""

from datetime import datetime, timedelta

from windlass import Obj
from windlass.clock import parse_rfc3339
from windlass.objects import annotations_of
from windlass_run import names

DAY_SECONDS = 24 * 3600


def is_unfetched(job: Obj) -> bool:
    """Return whether deleting a run's Job may delete the only copy of a result."""
    annotations = annotations_of(job)
    if names.FETCHED in annotations:
        return False
    # Version 0.4.0 marks a fetch only by shortening the time.
    is_old_and_unfetched = names.OUTPUT in annotations and job["spec"].get("ttlSecondsAfterFinished") != DAY_SECONDS
    has_directory = names.DIRECTORY in annotations and names.NO_LAUNCHER not in annotations
    return has_directory or is_old_and_unfetched


def expiry_of(job: Obj) -> datetime | None:
    """Return when a finished run is deleted, in local time."""
    seconds = job["spec"].get("ttlSecondsAfterFinished")
    for condition in (job.get("status") or {}).get("conditions") or ():
        ended = condition.get("lastTransitionTime")
        if condition["type"] in ("Complete", "Failed") and ended and seconds is not None:
            return (parse_rfc3339(ended) + timedelta(seconds=seconds)).astimezone()
    return None


def period_of(job: Obj) -> str:
    """Return how long a run stays after its end, for a message."""
    seconds = job["spec"].get("ttlSecondsAfterFinished") or 0
    units = {"days": DAY_SECONDS, "hours": 3600, "minutes": 60}
    return next((f"{seconds // size} {unit}" for unit, size in units.items() if seconds >= 2 * size), f"{seconds} s")
