"""Computes an autoscaler's desired replica count and status from its metrics. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime

from windlass import Obj, ObjView
from windlass.clock import rfc3339
from windlass.objects import set_condition
from windlass_controllers.horizontalpodautoscaler.behavior import History, apply_behavior

Condition = tuple[str, str, str, str]
"""Type, status, reason and message."""
GOT_SCALE: Condition = (
    "AbleToScale",
    "True",
    "SucceededGetScale",
    "the HPA controller was able to get the target's current scale",
)


@dataclass(frozen=True, slots=True)
class Proposal:
    """The replica count that one metric proposes. `name` appears in events, and `status` in `currentMetrics`."""

    replicas: int
    name: str
    status: Obj


@dataclass(frozen=True, slots=True)
class Failure:
    """A metric that could not be read. `reason` is for the condition and the event."""

    reason: str
    message: str
    event_message: str

    @property
    def status(self) -> Obj:
        """An empty entry, as in Kubernetes. Clients take a type to mean that its field is set, and crash without it."""
        return {"type": ""}


@dataclass(frozen=True, slots=True)
class Decision:
    """The desired replica count and its reason. None means that it is unknown, and the target is not scaled."""

    replicas: int | None
    reason: str = ""
    conditions: Sequence[Condition] = ()
    metrics: Sequence[Obj] = field(default_factory=tuple)


def decide_by_limits(spec: ObjView, replicas: int) -> Decision | None:
    """Decide without metrics if the target is scaled to zero or is outside the replica limits."""
    if not replicas:
        message = "scaling is disabled since the replica count of the target is zero"
        return Decision(0, conditions=[GOT_SCALE, ("ScalingActive", "False", "ScalingDisabled", message)])
    if replicas > spec["maxReplicas"]:
        return Decision(spec["maxReplicas"], "Current number of replicas above Spec.MaxReplicas", [GOT_SCALE])
    if replicas < spec["minReplicas"]:
        return Decision(spec["minReplicas"], "Current number of replicas below Spec.MinReplicas", [GOT_SCALE])
    return None


def decide(
    spec: ObjView, replicas: int, results: Sequence[Proposal | Failure], history: History, now: float
) -> Decision:
    """Use the largest proposal. If any metric failed, never scale down. If all failed, do nothing."""
    known = [result for result in results if isinstance(result, Proposal)]
    unknown = [result for result in results if isinstance(result, Failure)]
    metrics = [result.status for result in results]
    highest = max(known, key=lambda result: result.replicas, default=None)
    if highest is None or (unknown and highest.replicas < replicas):
        message = f"the HPA was unable to compute the replica count: {unknown[0].message}"
        return Decision(
            None, conditions=[GOT_SCALE, ("ScalingActive", "False", unknown[0].reason, message)], metrics=metrics
        )
    limited = apply_behavior(spec, replicas, highest.replicas, history, now)
    history.recommendations.append((now, highest.replicas))
    found = f"the HPA was able to successfully calculate a replica count from {highest.name}"
    conditions: list[Condition] = [
        ("AbleToScale", "True", *limited.able),
        ("ScalingActive", "True", "ValidMetricFound", found),
        ("ScalingLimited", str(limited.is_limited), *limited.limited),
    ]
    reason = f"{highest.name} above target" if highest.replicas > replicas else "All metrics below target"
    return Decision(limited.replicas, reason, conditions, metrics)


def status_of(before: ObjView, replicas: int, decision: Decision, *, has_scaled: bool, now: datetime) -> Obj:
    """Return the new status. Equal input gives equal output, so that it is written only when something changed."""
    conditions = before.get("conditions")
    for kind, status, reason, message in decision.conditions:
        condition = {"type": kind, "status": status, "reason": reason, "message": message}
        conditions = set_condition(conditions, condition, rfc3339(now))
    desired = (before.get("desiredReplicas") or 0) if decision.replicas is None else decision.replicas
    found = {**before, "currentReplicas": replicas, "desiredReplicas": desired, "conditions": conditions}
    found["currentMetrics"] = list(decision.metrics)
    return found | ({"lastScaleTime": rfc3339(now)} if has_scaled else {})
