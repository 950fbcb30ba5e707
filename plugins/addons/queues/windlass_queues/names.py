"""The names that users and the API see."""

from collections.abc import Iterable
from enum import StrEnum

from windlass import ObjView, Resource
from windlass.objects import annotations_of, labels_of

QUEUES = Resource("scheduling.windlass.dev", "v1", "queues", namespaced=False)
LABEL = "windlass.dev/queue"
GANG = "windlass.dev/gang"
RESTART = "windlass.dev/restart-gang"
PLUGIN = "Queues"
PROMOTE_AFTER_SECONDS = 6 * 3600
LOWER_PRIORITY = "LowerPriority"
SYSTEM_NAMESPACE = "kube-system"


class Reason(StrEnum):
    """Why a Job does not run: the reason of its condition `Admitted`."""

    CAPACITY = "WaitingForCapacity"
    TURN = "WaitingForTurn"
    LIMIT = "WaitingForLimit"
    PREEMPTION = "WaitingForPreemption"
    PODS = "WaitingForPods"
    STOPPING = "Stopping"
    BACKOFF = "BackingOff"
    NO_QUEUE = "QueueNotFound"
    NOT_GRANTED = "QueueNotGranted"
    TOO_LARGE = "ExceedsQueueLimit"
    QUOTA = "ExceedsQuota"
    REJECTED = "PodsRejected"
    UNSCHEDULABLE = "Unschedulable"


IN_LINE = frozenset({Reason.CAPACITY, Reason.TURN, Reason.LIMIT, Reason.PREEMPTION})
"""The reasons of Jobs that have a place, and start once other queued Jobs have finished."""


def queue_name(obj: ObjView) -> str | None:
    """Return the name of the Queue in an object's label, or None if it has no label."""
    return labels_of(obj).get(LABEL)


def is_granted(queue: ObjView, namespace: str) -> bool:
    """Return whether a namespace's Jobs and pods may use a Queue."""
    granted = queue["spec"].get("namespaces") or ()
    return namespace in granted or "*" in granted


def default_queue(queues: Iterable[ObjView], namespace: str) -> str | None:
    """Return the Queue of a namespace's work that has no label. A Queue that names the namespace goes before `*`."""
    defaults = [queue for queue in queues if queue["spec"].get("namespaceDefault")]
    # `*` must not make the cluster's own pods wait behind users' work.
    entries = (namespace,) if namespace == SYSTEM_NAMESPACE else (namespace, "*")
    for entry in entries:
        names = [queue["metadata"]["name"] for queue in defaults if entry in queue["spec"]["namespaces"]]
        if names:
            return str(min(names))
    return None


def is_gang(job: ObjView) -> bool:
    """Return whether a Job's pods start and stop together. Otherwise the Job is a sweep of independent pods."""
    chosen = annotations_of(job).get(GANG)
    if chosen is not None or restarts_as_gang(job):
        return chosen != "false"
    spec = job.get("spec") or {}
    return spec.get("backoffLimitPerIndex") is None and (spec.get("completions") or 0) <= spec.get("parallelism", 1)


def restarts_as_gang(job: ObjView) -> bool:
    """Return whether all pods of a Job are replaced when it loses one."""
    return annotations_of(job).get(RESTART) == "true"
