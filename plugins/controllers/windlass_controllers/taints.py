"""Taints and tolerations as the node controllers need them. Pure."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from windlass.apimachinery.meta import is_ready
from windlass_kinds.objects.volumes import is_fenced

Taint = Mapping[str, Any]
NOT_READY = "node.kubernetes.io/not-ready"
UNREACHABLE = "node.kubernetes.io/unreachable"
UNSCHEDULABLE = "node.kubernetes.io/unschedulable"


def is_tolerated(taint: Taint, toleration: Mapping[str, Any]) -> bool:
    """Return whether one toleration covers one taint."""
    if toleration.get("effect") and toleration["effect"] != taint.get("effect"):
        return False
    if toleration.get("key") and toleration["key"] != taint["key"]:
        return False
    operator = toleration.get("operator") or "Equal"
    if operator == "Exists":
        return True
    return bool(toleration.get("key")) and (toleration.get("value") or "") == (taint.get("value") or "")


def no_execute(taints: Sequence[Taint]) -> list[Taint]:
    """Return the NoExecute taints."""
    return [taint for taint in taints if taint.get("effect") == "NoExecute"]


def eviction_seconds(
    taints: Sequence[Taint], tolerations: Sequence[Mapping[str, Any]], age_of: Callable[[Taint], float]
) -> float | None:
    """Return the seconds until a pod must be evicted for its node's NoExecute taints, or None for never.

    A pod that does not tolerate a taint is evicted at once. Otherwise the shortest toleration applies.
    """
    ends: list[float] = []
    for taint in no_execute(taints):
        age = age_of(taint)
        matching = [toleration for toleration in tolerations if is_tolerated(taint, toleration)]
        if not matching:
            return -age
        seconds = [t["tolerationSeconds"] for t in matching if t.get("tolerationSeconds") is not None]
        if seconds:
            ends.append(max(0, min(seconds)) - age)
    return min(ends, default=None)


def is_out_of_service(node: Mapping[str, Any]) -> bool:
    """Return whether an operator has confirmed that an unreachable node is shut down, which frees its volumes."""
    return not is_ready(node) and is_fenced(node)
