"""The names that users and the API see."""

from enum import StrEnum

from windlass import ObjView, Resource
from windlass.objects import labels_of

QUEUES = Resource("scheduling.windlass.dev", "v1", "queues", namespaced=False)
LABEL = "windlass.dev/queue"
PLUGIN = "Queues"
PROMOTE_AFTER_SECONDS = 6 * 3600


class Reason(StrEnum):
    """Why a Job does not run: the reason of its condition `Admitted`."""

    CAPACITY = "WaitingForCapacity"
    TURN = "WaitingForTurn"
    LIMIT = "WaitingForLimit"
    PREEMPTION = "WaitingForPreemption"
    PODS = "WaitingForPods"
    STOPPING = "Stopping"
    NO_QUEUE = "QueueNotFound"
    NOT_GRANTED = "QueueNotGranted"
    TOO_LARGE = "ExceedsQueueLimit"
    UNSCHEDULABLE = "Unschedulable"


IN_LINE = frozenset({Reason.CAPACITY, Reason.TURN, Reason.LIMIT, Reason.PREEMPTION})
"""The reasons of Jobs that have a place, and start once other queued Jobs have finished."""


def queue_name(job: ObjView) -> str | None:
    """Return the name of a Job's Queue, or None if it has no label."""
    return labels_of(job).get(LABEL)


def is_granted(queue: ObjView, namespace: str) -> bool:
    """Return whether a namespace's Jobs may use a Queue."""
    granted = queue["spec"].get("namespaces") or ()
    return namespace in granted or "*" in granted
