"""What `windlass why` and the dashboard report for a Job or a pod that waits in a Queue."""

from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Any

from windlass import Obj
from windlass.apis.resources import JOBS, PODS
from windlass.errors import WindlassError
from windlass.objects import get_condition, has_condition, key_of
from windlass_diagnosis import Check, Problem
from windlass_queues.jobs import admission_of, is_finishing
from windlass_queues.names import QUEUES, Reason, queue_name
from windlass_queues.status import FAR_BACK, waiting_jobs
from windlass_queues.wait_records import recorded_wait

_ERRORS: dict[str, str] = {
    Reason.NO_QUEUE: "Create the Queue, or submit the work again with one from `windlass queues`.",
    Reason.NOT_GRANTED: "Have an administrator add the namespace to the Queue's `spec.namespaces`.",
    Reason.TOO_LARGE: "Request less, or have an administrator raise the Queue's `spec.limit`.",
    Reason.QUOTA: "Request less, delete other pods of the namespace, or have an administrator raise the quota.",
    Reason.REJECTED: "Create what the message names, or create the Job again with a pod template that it allows.",
    Reason.BACKOFF: "Find out from `windlass get events` why its pods did not start.",
    Reason.UNSCHEDULABLE: "Request less, correct the pods' scheduling rules, or add nodes.",
}
SETTLE_SECONDS = 3.0
"""The first pods of a new namespace are rejected until its ServiceAccount exists."""


async def examine(job: Obj, cluster: Any) -> AsyncIterator[Problem]:
    """Yield a warning for a Job that waits for its turn, and an error for one that cannot start."""
    if queue_name(job) is None or is_finishing(job) or _expects_node(job):
        return
    condition = admission_of(job)
    reason = condition.get("reason", "")
    message = condition.get("message", "")
    partly_queued = recorded_wait(condition)
    if job["spec"].get("suspend"):
        cause = "The Job is suspended, and its Queue does not resume it."
        yield Problem("Suspended", cause, "Set `spec.suspend` to false.", severity="warning")
    elif partly_queued:
        yield _problem("rest of the Job", partly_queued.reason, partly_queued.message)
    elif condition.get("status") == "False" and (reason != Reason.REJECTED or cluster.age(job) >= SETTLE_SECONDS):
        place = await _place(job, cluster) if message.startswith(FAR_BACK) else FAR_BACK
        yield _problem("Job", reason, message.replace(FAR_BACK, place, 1))


async def examine_pod(pod: Obj, _cluster: Any) -> AsyncIterator[Problem]:
    """Yield the same for a pod that is queued by itself."""
    condition = get_condition(pod, "PodScheduled") or {}
    queued = recorded_wait(condition)
    if queued and not pod["spec"].get("nodeName") and not _expects_node(pod):
        yield _problem("pod", queued.reason, queued.message)


def _expects_node(obj: Obj) -> bool:
    """Return whether an autoscaler starts a machine for a Job or a pod. It reports that wait itself."""
    return has_condition(obj, "NodeExpected")


def _problem(kind: str, reason: str, message: str) -> Problem:
    cause = f"The {kind} is queued: {message.removesuffix('.')}."
    if reason in _ERRORS:
        return Problem(reason, cause, _ERRORS[reason])
    return Problem(reason, cause, "Wait. `windlass queues` shows what is used and what is free.", severity="warning")


async def _place(job: Obj, cluster: Any) -> str:
    with suppress(WindlassError):  # a tenant may not be allowed to read Queues
        for entry in waiting_jobs(await cluster.get(QUEUES, queue_name(job), "") or {}):
            if entry["job"] == key_of(job) and "place" in entry and "kind" not in entry:
                return f"place {entry['place']}"
    return FAR_BACK


CHECKS = (Check("queues", JOBS, examine), Check("queued-pods", PODS, examine_pod))
