"""What `windlass status` and `why` report about notifications."""

from collections.abc import Iterator

from windlass import Obj
from windlass.apis.resources import JOBS
from windlass.objects import annotations_of
from windlass_diagnosis import Check, Problem
from windlass_notify.messages import count_of
from windlass_notify.names import JOB_ANNOTATION, ON_END, ON_FAILURE, TARGETS


def examine_target(target: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield a warning if the last attempt failed."""
    status = target.get("status", {})
    name = target["metadata"]["name"]
    error = status.get("error")
    if error:
        fix = f"Repair the service and run `windlass notify test {name}`, or `windlass notify add {name} --replace`."
        evidence = [f"unsent messages: {count_of(status.get('outbox', ()))}"]
        yield Problem("NotificationFailed", f"Sending to it fails: {error}.", fix, evidence, severity="warning")


def examine_job(job: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield a warning for a value of the annotation that requests nothing."""
    if annotations_of(job).get(JOB_ANNOTATION, "false") not in (ON_END, ON_FAILURE, "false"):
        cause = f"The annotation {JOB_ANNOTATION} has an unknown value, so no message is sent."
        yield Problem("InvalidAnnotation", cause, f'Set it to "{ON_END}" or "{ON_FAILURE}".', severity="warning")


CHECKS = (Check("notification targets", TARGETS, examine_target), Check("notified jobs", JOBS, examine_job))
