"""Decides whether and when a pod is evicted for its node's taints. Pure."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any

from windlass import Obj
from windlass.clock import rfc3339
from windlass_controllers.pods import disrupted_status
from windlass_controllers.taints import eviction_time


def plan_eviction(
    pod: Mapping[str, Any],
    node: Mapping[str, Any] | None,
    first_seen: Mapping[tuple[str, str], datetime],
    now: datetime,
) -> float | None:
    """Return the seconds until the eviction: 0 for now, None for never. A terminating pod is not evicted."""
    if node is None or pod["metadata"].get("deletionTimestamp"):
        return None
    taints = (node.get("spec") or {}).get("taints") or ()
    due = eviction_time(taints, pod["spec"].get("tolerations") or (), first_seen)
    return max(0.0, (due - now).total_seconds()) if due is not None else None


def disruption_status(pod: Mapping[str, Any], now: datetime) -> Obj:
    """Return the pod's status with a condition that explains its deletion."""
    message = "Taint manager: deleting due to NoExecute taint"
    return disrupted_status(pod, "DeletionByTaintManager", message, rfc3339(now))
