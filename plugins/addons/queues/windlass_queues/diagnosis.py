"""What `windlass why` and the dashboard report for a Job that waits in a Queue."""

from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Any

from windlass import Obj
from windlass.apis.resources import JOBS
from windlass.errors import WindlassError
from windlass_diagnosis import Check, Problem
from windlass_queues.gangs import admission_of, is_finishing
from windlass_queues.names import QUEUES, Reason, queue_name
from windlass_queues.status import FAR_BACK, job_key, waiting_jobs

_ERRORS: dict[str, str] = {
    Reason.NO_QUEUE: "Create the Queue, or create the Job again with one from `windlass get queues`.",
    Reason.NOT_GRANTED: "Have an administrator add the namespace to the Queue's `spec.namespaces`.",
    Reason.TOO_LARGE: "Request less, or have an administrator raise the Queue's `spec.limit`.",
    Reason.UNSCHEDULABLE: "Request less, correct the pods' scheduling rules, or add nodes.",
}


async def examine(job: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Yield a warning for a Job that waits for its turn, and an error for one that cannot start."""
    condition = admission_of(job)
    if queue_name(job) is None or condition.get("status") != "False" or is_finishing(job) or job["spec"].get("suspend"):
        return
    reason, message = condition.get("reason", ""), condition.get("message", "").removesuffix(".")
    if message.startswith(FAR_BACK):
        message = message.replace(FAR_BACK, await _place(job, cluster), 1)
    cause = f"The Job is queued: {message}."
    if reason in _ERRORS:
        yield Problem(reason, cause, _ERRORS[reason])
    else:
        fix = f"Wait. `windlass describe queue/{queue_name(job)}` lists the waiting Jobs."
        yield Problem(reason, cause, fix, severity="warning")


async def _place(job: Obj, cluster: Any) -> str:
    with suppress(WindlassError):  # a tenant may not be allowed to read Queues
        for entry in waiting_jobs(await cluster.get(QUEUES, queue_name(job), "") or {}):
            if entry["job"] == job_key(job) and "place" in entry:
                return f"place {entry['place']}"
    return FAR_BACK


CHECK = Check("queues", JOBS, examine)
