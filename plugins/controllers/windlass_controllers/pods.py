"""What the controllers share about pods: predicates, counts and construction. Pure."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any

from windlass import Obj
from windlass.apimachinery.meta import is_ready
from windlass.clock import Age, parse_rfc3339
from windlass.objects import find_condition, is_being_deleted, labels_of, new_controller_ref, set_condition

Pod = Mapping[str, Any]


def is_active(pod: Pod) -> bool:
    """Return whether a pod has neither terminated nor been deleted."""
    return phase_of(pod) not in {"Succeeded", "Failed"} and not is_being_deleted(pod)


def may_have_run(pod: Pod) -> bool:
    """Return whether a pod's status shows that a node has created one of its regular containers."""
    return any(status.get("containerID") for status in (pod.get("status") or {}).get("containerStatuses") or ())


def phase_of(pod: Pod) -> str:
    """Return status.phase."""
    return str((pod.get("status") or {}).get("phase") or "Pending")


def ready_since(pod: Pod) -> datetime | None:
    """Return when the pod became ready, or None if it is not ready."""
    moment = _ready_timestamp(pod)
    return parse_rfc3339(moment) if moment else None


def _ready_timestamp(pod: Pod) -> str | None:
    condition = find_condition((pod.get("status") or {}).get("conditions"), "Ready") or {}
    return condition.get("lastTransitionTime") if condition.get("status") == "True" else None


def seconds_until_available(pod: Pod, min_ready_seconds: int, age: Age) -> float | None:
    """Return how long until a pod counts as available: 0 when it does, None when it is not ready."""
    if not is_ready(pod):
        return None
    if min_ready_seconds <= 0:
        return 0.0
    since = _ready_timestamp(pod)
    return max(0.0, min_ready_seconds - age(since)) if since else None


def wanted_replicas(workload: Mapping[str, Any]) -> int:
    """Return `spec.replicas`, which defaults to 1."""
    replicas = workload["spec"].get("replicas")
    return 1 if replicas is None else int(replicas)


def pod_count(value: int | str, total: int, *, round_down: bool = False) -> int:
    """Resolve a number or a percentage of `total`, such as `maxUnavailable`. A percentage is rounded up by default."""
    if isinstance(value, str):
        return (int(value.removesuffix("%")) * total + (0 if round_down else 99)) // 100
    return int(value)


def pod_from_template(
    owner: Mapping[str, Any],
    template: Mapping[str, Any],
    name: str,
    prefix: str,
    labels: Mapping[str, str],
    **spec: Any,
) -> Obj:
    """Return a pod from a template, with additional labels and fields of its spec. `prefix` is its `generateName`."""
    pattern = template.get("metadata") or {}
    metadata = {
        "name": name,
        "generateName": prefix,
        "namespace": owner["metadata"]["namespace"],
        "labels": {**labels_of(template), **labels},
        "ownerReferences": [new_controller_ref(owner)],
        **{key: pattern[key] for key in ("annotations", "finalizers") if pattern.get(key)},
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {**(template.get("spec") or {}), **spec}}


def observed_generation(pod: Mapping[str, Any]) -> Obj:
    """Return the `observedGeneration` member for a pod's status or condition; none if the pod has no generation."""
    generation = pod["metadata"].get("generation")
    return {"observedGeneration": generation} if generation else {}


def disrupted_status(pod: Mapping[str, Any], reason: str, message: str, now: str) -> Obj:
    """Return the pod's status with the condition DisruptionTarget, which explains its deletion."""
    status = pod.get("status") or {}
    condition = {"type": "DisruptionTarget", "status": "True", "reason": reason, "message": message}
    return {**status, "conditions": set_condition(status.get("conditions"), condition | observed_generation(pod), now)}
