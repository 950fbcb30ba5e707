"""Computes an autoscaler's desired replica count and status from its metrics. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from windlass import Obj
from windlass.clock import rfc3339
from windlass.objects import set_condition
from windlass_controllers.horizontalpodautoscaler.pace import History, pace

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
    """A metric that could not be read. `reason` is for the condition and the event, and `status` has its type."""

    reason: str
    message: str
    told: str
    status: Obj


@dataclass(frozen=True, slots=True)
class Verdict:
    """The desired replica count and its reason. None means that it is unknown, and the target is not scaled."""

    replicas: int | None
    why: str = ""
    conditions: Sequence[Condition] = ()
    metrics: Sequence[Obj] = field(default_factory=tuple)


def judge_bounds(spec: Mapping[str, Any], replicas: int) -> Verdict | None:
    """Decide without metrics if the target is scaled to zero or is outside the replica limits."""
    if not replicas:
        message = "scaling is disabled since the replica count of the target is zero"
        return Verdict(0, conditions=[GOT_SCALE, ("ScalingActive", "False", "ScalingDisabled", message)])
    if replicas > spec["maxReplicas"]:
        return Verdict(spec["maxReplicas"], "Current number of replicas above Spec.MaxReplicas", [GOT_SCALE])
    if replicas < spec["minReplicas"]:
        return Verdict(spec["minReplicas"], "Current number of replicas below Spec.MinReplicas", [GOT_SCALE])
    return None


def judge(
    spec: Mapping[str, Any], replicas: int, figures: Sequence[Proposal | Failure], history: History, now: datetime
) -> Verdict:
    """Use the largest proposal. If any metric failed, never scale down. If all failed, do nothing."""
    known = [figure for figure in figures if isinstance(figure, Proposal)]
    unknown = [figure for figure in figures if isinstance(figure, Failure)]
    metrics = [figure.status for figure in figures]
    most = max(known, key=lambda figure: figure.replicas, default=None)
    if most is None or (unknown and most.replicas < replicas):
        message = f"the HPA was unable to compute the replica count: {unknown[0].message}"
        return Verdict(
            None, conditions=[GOT_SCALE, ("ScalingActive", "False", unknown[0].reason, message)], metrics=metrics
        )
    paced = pace(spec, replicas, most.replicas, history, now)
    history.recommendations.append((now, most.replicas))
    found = f"the HPA was able to successfully calculate a replica count from {most.name}"
    conditions: list[Condition] = [
        ("AbleToScale", "True", *paced.able),
        ("ScalingActive", "True", "ValidMetricFound", found),
        ("ScalingLimited", str(paced.is_limited), *paced.limited),
    ]
    why = f"{most.name} above target" if most.replicas > replicas else "All metrics below target"
    return Verdict(paced.replicas, why, conditions, metrics)


def status_of(before: Mapping[str, Any], replicas: int, verdict: Verdict, *, has_scaled: bool, now: datetime) -> Obj:
    """Return the new status. Equal input gives equal output, so that it is written only when something changed."""
    conditions = before.get("conditions")
    for kind, status, reason, message in verdict.conditions:
        told = {"type": kind, "status": status, "reason": reason, "message": message}
        conditions = set_condition(conditions, told, rfc3339(now))
    desired = before.get("desiredReplicas") or 0 if verdict.replicas is None else verdict.replicas
    found = {**before, "currentReplicas": replicas, "desiredReplicas": desired, "conditions": conditions}
    found["currentMetrics"] = list(verdict.metrics)
    return found | ({"lastScaleTime": rfc3339(now)} if has_scaled else {})
