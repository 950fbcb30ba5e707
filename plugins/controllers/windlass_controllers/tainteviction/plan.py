"""Decides whether and when a pod is evicted for its node's taints. Pure."""

from collections.abc import Mapping
from datetime import datetime

from windlass import Obj, ObjView
from windlass.clock import Age, rfc3339
from windlass_controllers.pods import disrupted_status
from windlass_controllers.taints import Taint, eviction_seconds


def taint_id(taint: Taint) -> tuple[str, str]:
    """Return a taint's key and value."""
    return taint["key"], str(taint.get("value") or "")


def plan_eviction(
    pod: ObjView,
    node: ObjView | None,
    first_seen: Mapping[tuple[str, str], str],
    age: Age,
) -> float | None:
    """Return the seconds until the eviction: 0 for now, None for never. A terminating pod is not evicted.

    `first_seen` has the timestamp at which each `taint_id` appeared, for taints without `timeAdded`.
    """
    if node is None or pod["metadata"].get("deletionTimestamp"):
        return None
    left = eviction_seconds(
        (node.get("spec") or {}).get("taints") or (),
        pod["spec"].get("tolerations") or (),
        lambda taint: age(taint.get("timeAdded") or first_seen[taint_id(taint)]),
    )
    return None if left is None else max(0.0, left)


def disruption_status(pod: ObjView, now: datetime) -> Obj:
    """Return the pod's status with a condition that explains its deletion."""
    message = "Taint manager: deleting due to NoExecute taint"
    return disrupted_status(pod, "DeletionByTaintManager", message, rfc3339(now))
