"""What `windlass why` and the dashboard report for a Job that waits in a Queue."""

from collections.abc import Iterator

from windlass import Obj
from windlass.apis.resources import JOBS
from windlass_apps.diagnosis import Check, Problem
from windlass_queues.gangs import admission_of, is_finishing
from windlass_queues.names import Reason, queue_name

_ERRORS: dict[str, str] = {
    Reason.NO_QUEUE: "Create the Queue, or create the Job again with one from `windlass get queues`.",
    Reason.NOT_GRANTED: "Have an administrator add the namespace to the Queue's `spec.namespaces`.",
    Reason.TOO_LARGE: "Request less, or have an administrator raise the Queue's `spec.limit`.",
    Reason.UNSCHEDULABLE: "Request less, correct the pods' scheduling rules, or add nodes.",
}


def examine(job: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield a warning for a Job that waits for its turn, and an error for one that cannot start."""
    condition = admission_of(job)
    if queue_name(job) is None or condition.get("status") != "False" or is_finishing(job) or job["spec"].get("suspend"):
        return
    reason, message = condition.get("reason", ""), condition.get("message", "").removesuffix(".")
    cause = f"The Job is queued: {message}."
    if reason in _ERRORS:
        yield Problem(reason, cause, _ERRORS[reason])
    else:
        fix = f"Wait. `windlass describe queue/{queue_name(job)}` lists the waiting Jobs."
        yield Problem(reason, cause, fix, severity="warning")


CHECK = Check("queues", JOBS, examine)
