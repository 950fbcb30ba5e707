"""Computes a PodDisruptionBudget's expected and healthy pods and its allowed disruptions. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from windlass import Obj, ObjView
from windlass.apimachinery.meta import is_ready
from windlass.clock import Age, rfc3339, wall_age
from windlass.objects import is_being_deleted, set_condition
from windlass_controllers.pods import pod_count
from windlass_kinds.objects.workloads import DISRUPTION_ALLOWED, SYNC_FAILED, disruption_condition

DELETION_SECONDS = 120.0
"""How long a pod whose eviction was granted counts as disrupted while it still exists."""


@dataclass(frozen=True, slots=True)
class BudgetPlan:
    """The new status, the seconds until a granted eviction expires, and the pods whose eviction has expired."""

    status: Obj
    again_seconds: float | None
    not_deleted: Sequence[Obj]


def needs_scale(budget: ObjView) -> bool:
    """Return whether the budget depends on the controllers' desired replicas, and not only on existing pods."""
    spec = budget["spec"]
    return spec.get("maxUnavailable") is not None or isinstance(spec.get("minAvailable"), str)


def plan_budget(budget: ObjView, pods: Sequence[Obj], scale: int, now: datetime, age: Age | None = None) -> BudgetPlan:
    """Count the pods of a budget. If it `needs_scale`, `scale` is their controllers' total desired replicas."""
    before = budget.get("status") or {}
    expected, desired = _expected_and_desired(budget["spec"], len(pods), scale)
    disrupted, again, late = _disrupted(before.get("disruptedPods") or {}, pods, age or wall_age(now))
    healthy = sum(
        is_ready(pod) and not is_being_deleted(pod) and pod["metadata"]["name"] not in disrupted for pod in pods
    )
    status: Obj = {
        "currentHealthy": healthy,
        "desiredHealthy": desired,
        "disruptionsAllowed": max(0, healthy - desired) if expected > 0 else 0,
        "expectedPods": expected,
        "observedGeneration": budget["metadata"].get("generation") or 0,
        "conditions": before.get("conditions"),
    }
    if disrupted:
        status["disruptedPods"] = disrupted
    status["conditions"] = disruption_condition(status, status["observedGeneration"], rfc3339(now))
    return BudgetPlan(status, again, late)


def _expected_and_desired(spec: ObjView, count: int, scale: int) -> tuple[int, int]:
    unavailable = spec.get("maxUnavailable")
    available = spec.get("minAvailable")
    if unavailable is not None:
        return scale, max(0, scale - pod_count(unavailable, scale))
    if available is None:
        return 0, 0
    return (scale, pod_count(available, scale)) if isinstance(available, str) else (count, int(available))


def _disrupted(
    before: Mapping[str, str], pods: Sequence[Obj], age: Age
) -> tuple[dict[str, str], float | None, list[Obj]]:
    """Return the unexpired evictions, the seconds until the first expires, and the pods whose eviction expired."""
    kept: dict[str, str] = {}
    late: list[Obj] = []
    left: list[float] = []
    for pod in pods:
        moment = before.get(pod["metadata"]["name"])
        if moment is None or is_being_deleted(pod):
            continue
        seconds = DELETION_SECONDS - age(moment)
        if seconds <= 0:
            late.append(pod)
        else:
            kept[pod["metadata"]["name"]] = moment
            left.append(seconds)
    return kept, min(left, default=None), late


def failed_status(budget: ObjView, why: str, now: datetime) -> Obj:
    """Return a status that allows no disruption, because the expected number of pods is unknown."""
    before = budget.get("status") or {}
    generation = budget["metadata"].get("generation") or 0
    condition = {
        "type": DISRUPTION_ALLOWED,
        "status": "False",
        "reason": SYNC_FAILED,
        "message": why,
        "observedGeneration": generation,
    }
    conditions = set_condition(before.get("conditions"), condition, rfc3339(now))
    return {**before, "disruptionsAllowed": 0, "observedGeneration": generation, "conditions": conditions}
