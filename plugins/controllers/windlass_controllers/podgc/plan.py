"""Selects the pods to garbage-collect. Pure."""

import heapq
from collections.abc import Sequence

from windlass import Obj, ObjView
from windlass.objects import find_condition
from windlass_controllers.pods import disrupted_status, observed_generation

# Both as in kube-controller-manager. The quarantine gives a re-created Node time to appear.
QUARANTINE_SECONDS = 40.0
DEFAULT_MAX_TERMINATED_PODS = 12_500
COLLECTED = "DeletionByPodGC"


def is_orphaned(pod: ObjView, missing_seconds: float | None) -> bool:
    """Return whether the pod's node has been missing for long enough. None means that the node exists."""
    return missing_seconds is not None and missing_seconds >= QUARANTINE_SECONDS and bool(pod["spec"].get("nodeName"))


def is_stuck_unscheduled(pod: ObjView) -> bool:
    """Return whether the pod is being deleted and never got a node that could finish it."""
    return bool(pod["metadata"].get("deletionTimestamp")) and not pod["spec"].get("nodeName")


def is_half_collected(pod: ObjView) -> bool:
    """Return whether this controller marked the pod as collected, but exited or failed before deleting it."""
    condition = find_condition((pod.get("status") or {}).get("conditions"), "DisruptionTarget") or {}
    return condition.get("reason") == COLLECTED and not pod["metadata"].get("deletionTimestamp")


def failed_status(pod: ObjView, now: str, why: str = "node no longer exists") -> Obj:
    """Return the final status of a pod whose node cannot terminate it."""
    status = pod.get("status") or {}
    if status.get("phase") in {"Succeeded", "Failed"}:
        return dict(status)
    return {**disrupted_status(pod, COLLECTED, f"PodGC: {why}", now), "phase": "Failed", **observed_generation(pod)}


def beyond(ended: Sequence[Obj], limit: int) -> list[Obj]:
    """Return the terminated pods above the limit: evicted ones first, then the oldest."""

    def rank(pod: Obj) -> tuple[bool, str]:
        return (pod.get("status") or {}).get("reason") != "Evicted", str(pod["metadata"].get("creationTimestamp") or "")

    return heapq.nsmallest(len(ended) - limit, ended, key=rank)
