"""Limits on scaling: replica limits, stabilization windows and policies, with Kubernetes' rules and messages. Pure."""

import math
from dataclasses import dataclass, field
from typing import NamedTuple

from windlass import ObjView
from windlass_kinds.objects.workloads import DEFAULT_SCALING_BEHAVIOR

DOWN_WINDOW_SECONDS = 300
MAX_HISTORY_SECONDS = 3600
"""The longest allowed window or period. Older history is dropped."""
WITHIN = ("DesiredWithinRange", "the desired count is within the acceptable range")
TOO_MANY = ("TooManyReplicas", "the desired replica count is more than the maximum replica count")
TOO_FEW = ("TooFewReplicas", "the desired replica count is less than the minimum replica count")
TOO_FAST_UP = ("ScaleUpLimit", "the desired replica count is increasing faster than the maximum scale rate")
TOO_FAST_DOWN = ("ScaleDownLimit", "the desired replica count is decreasing faster than the maximum scale rate")
MATCHES = ("ReadyForNewScale", "recommended size matches current size")
STABILIZED_UP = (
    "ScaleUpStabilized",
    "recent recommendations were lower than current one, applying the lowest recent recommendation",
)
STABILIZED_DOWN = (
    "ScaleDownStabilized",
    "recent recommendations were higher than current one, applying the highest recent recommendation",
)


@dataclass(slots=True)
class History:
    """Recent recommendations and scaling changes with their monotonic times. Kept only in memory, as in Kubernetes."""

    recommendations: list[tuple[float, int]] = field(default_factory=list)
    changes: list[tuple[float, int]] = field(default_factory=list)

    def forget(self, now: float) -> None:
        """Drop the entries that are older than any window."""
        self.recommendations = [entry for entry in self.recommendations if entry[0] > now - MAX_HISTORY_SECONDS]
        self.changes = [entry for entry in self.changes if entry[0] > now - MAX_HISTORY_SECONDS]

    def change_within(self, seconds: int, now: float) -> int:
        """Return the net change of replicas in the last `seconds`."""
        since = now - seconds
        return sum(change for moment, change in self.changes if moment > since)


class LimitedReplicas(NamedTuple):
    """The desired replica count, with the reason and message of two conditions."""

    replicas: int
    able: tuple[str, str]
    is_limited: bool
    limited: tuple[str, str]


def apply_behavior(spec: ObjView, replicas: int, recommended: int, history: History, now: float) -> LimitedReplicas:
    """Apply the stabilization windows, the scaling policies and the replica limits to a recommendation."""
    behavior = {
        direction: (spec.get("behavior") or {}).get(direction) or DEFAULT_SCALING_BEHAVIOR[direction]
        for direction in DEFAULT_SCALING_BEHAVIOR
    }
    stabilized = stabilize(behavior, replicas, recommended, history, now)
    held = STABILIZED_UP if recommended >= replicas else STABILIZED_DOWN
    allowed, reason = _allow(spec, behavior, replicas, stabilized, history, now)
    return LimitedReplicas(allowed, MATCHES if stabilized == recommended else held, allowed != stabilized, reason)


def stabilize(behavior: ObjView, replicas: int, recommended: int, history: History, now: float) -> int:
    """Scale up at most to the lowest recent recommendation, and down at most to the highest."""

    def recent(direction: str, default_seconds: int) -> list[int]:
        seconds = behavior[direction].get("stabilizationWindowSeconds")
        since = now - (default_seconds if seconds is None else seconds)
        return [recommended, *(wanted for moment, wanted in history.recommendations if moment > since)]

    lowest = min(recent("scaleUp", 0))
    highest = max(recent("scaleDown", DOWN_WINDOW_SECONDS))
    return min(max(replicas, lowest), highest)


def _allow(
    spec: ObjView, behavior: ObjView, replicas: int, wanted: int, history: History, now: float
) -> tuple[int, tuple[str, str]]:
    if wanted > replicas:
        limit = max(replicas, up_limit(behavior["scaleUp"], replicas, history, now))
        highest = spec["maxReplicas"]
        if wanted > min(limit, highest):
            return (limit, TOO_FAST_UP) if highest > limit else (highest, TOO_MANY)
    if wanted < replicas:
        limit = min(replicas, down_limit(behavior["scaleDown"], replicas, history, now))
        lowest = spec["minReplicas"]
        if wanted < max(limit, lowest):
            return (limit, TOO_FAST_DOWN) if lowest < limit else (lowest, TOO_FEW)
    return wanted, WITHIN


def up_limit(rules: ObjView, replicas: int, history: History, now: float) -> int:
    """Return the highest replica count that the scale-up policies allow."""
    if rules["selectPolicy"] == "Disabled":
        return replicas
    found: list[int] = []
    for policy in rules["policies"]:
        before = replicas - history.change_within(policy["periodSeconds"], now)
        share = math.ceil(before * (100 + policy["value"]) / 100)
        found.append(before + policy["value"] if policy["type"] == "Pods" else share)
    return min(found) if rules["selectPolicy"] == "Min" else max(found)


def down_limit(rules: ObjView, replicas: int, history: History, now: float) -> int:
    """Return the lowest replica count that the scale-down policies allow."""
    if rules["selectPolicy"] == "Disabled":
        return replicas
    found: list[int] = []
    for policy in rules["policies"]:
        before = replicas - history.change_within(policy["periodSeconds"], now)
        share = before * (100 - policy["value"]) // 100
        found.append(before - policy["value"] if policy["type"] == "Pods" else share)
    return max(found) if rules["selectPolicy"] == "Min" else min(found)
