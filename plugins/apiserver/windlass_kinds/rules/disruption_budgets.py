"""What the eviction API and the disruption controller share about a PodDisruptionBudget."""

from windlass.apimachinery.meta import labels_of, set_condition
from windlass.apimachinery.selectors import from_label_selector
from windlass.apimachinery.types import Obj, ObjView

ALWAYS_ALLOW = "AlwaysAllow"
DISRUPTION_ALLOWED = "DisruptionAllowed"
SYNC_FAILED = "SyncFailed"


def covers(budget: ObjView, pod: ObjView) -> bool:
    """Return whether a PodDisruptionBudget selects a pod."""
    metadata = pod["metadata"]
    selector = (budget.get("spec") or {}).get("selector")
    same = budget["metadata"].get("namespace") == metadata.get("namespace")
    return same and from_label_selector(selector).matches(labels_of(pod))


def disruption_condition(status: ObjView, generation: int, now: str) -> list[Obj]:
    """Return the conditions of a status whose `disruptionsAllowed` was just counted."""
    allowed = int(status.get("disruptionsAllowed") or 0) > 0
    condition = {
        "type": DISRUPTION_ALLOWED,
        "status": "True" if allowed else "False",
        "reason": "SufficientPods" if allowed else "InsufficientPods",
        "message": "",
        "observedGeneration": generation,
    }
    return set_condition(status.get("conditions"), condition, now)
