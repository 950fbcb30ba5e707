"""A pod's effective resource requests and limits. Pure; the scheduler, quotas and host agents all use it."""

from collections.abc import Callable, Mapping
from typing import Any

from windlass.apimachinery import quantity
from windlass.apimachinery.meta import find_condition, is_sidecar
from windlass_kinds.core.v1.pods.quantities import container_amounts, greater

CPU = "cpu"
MOST = 2**52
"""A cap above any node's capacity, low enough that the sum over a node's pods cannot overflow 64 bits."""


def resource_amount(name: str, text: Any) -> int:
    """Convert a quantity to an integer, rounded up and capped at `MOST`: millicores for CPU, whole units otherwise."""
    return min(quantity.cpu_millis(str(text)) if name == CPU else quantity.int_value(str(text)), MOST)


def container_requests(container: Mapping[str, Any]) -> dict[str, int]:
    """Return the requests of one container, or the pod-level ones of a pod's spec."""
    return _amounts((container.get("resources") or {}).get("requests"))


def container_limits(container: Mapping[str, Any]) -> dict[str, int]:
    """Return the limits of one container, or the pod-level ones of a pod's spec."""
    return _amounts((container.get("resources") or {}).get("limits"))


def _amounts(quantities: Mapping[str, Any] | None) -> dict[str, int]:
    return {name: resource_amount(name, text) for name, text in (quantities or {}).items()}


def _add(total: dict[str, int], more: Mapping[str, int]) -> None:
    for name, amount in more.items():
        total[name] = min(total.get(name, 0) + amount, MOST)


def _raise_to(total: dict[str, int], floor: Mapping[str, int]) -> None:
    for name, amount in floor.items():
        total[name] = max(total.get(name, 0), amount)


def pod_requests(spec: Mapping[str, Any], view: Callable[[dict[str, int]], dict[str, int]] = dict) -> dict[str, int]:
    """Sum a pod's requests as the API defines them.

    Containers and sidecars run together; each other init container runs with the sidecars started before it; the pod
    needs the larger, or its pod-level request if it has one, plus its overhead. `view` changes each container's
    requests first. For a pod that is already on a node, pass its `reserved_spec`.
    """
    total = _peak(spec, lambda container: view(container_requests(container))) | container_requests(spec)
    _add(total, _amounts(spec.get("overhead")))
    return total


def pod_limits(spec: Mapping[str, Any]) -> dict[str, int]:
    """Sum a pod's limits by the rule of `pod_requests`. A resource without any limit is left out."""
    total = _peak(spec, container_limits) | container_limits(spec)
    _add(total, {name: amount for name, amount in _amounts(spec.get("overhead")).items() if total.get(name)})
    return total


def _peak(spec: Mapping[str, Any], amounts_of: Callable[[Mapping[str, Any]], dict[str, int]]) -> dict[str, int]:
    """Return the largest sum over the containers that run at the same time."""
    total: dict[str, int] = {}
    for container in spec.get("containers") or ():
        _add(total, amounts_of(container))
    sidecars: dict[str, int] = {}
    peak: dict[str, int] = {}
    for container in spec.get("initContainers") or ():
        amounts = amounts_of(container)
        if is_sidecar(container):
            _add(total, amounts)
            _add(sidecars, amounts)
        else:
            _add(amounts, sidecars)
            _raise_to(peak, amounts)
    _raise_to(total, peak)
    return total


def reserved_spec(pod: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a pod's spec with the resources that its containers hold while they are resized in place.

    Until a resize is complete, a container counts with the larger of its desired and its actual resources. A resize
    that the node has found infeasible does not count. Without a resize, the result is the spec itself.
    """
    spec = pod.get("spec") or {}
    status = pod.get("status") or {}
    statuses = (*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ()))
    reported = {entry["name"]: entry for entry in statuses if entry.get("resources") is not None}
    if not reported:
        return spec
    is_infeasible = (find_condition(status.get("conditions"), "PodResizePending") or {}).get("reason") == "Infeasible"

    def reserved(container: Mapping[str, Any]) -> Mapping[str, Any]:
        actual = reported.get(container["name"])
        return container if actual is None else _with_actual(container, actual, is_infeasible=is_infeasible)

    containers = [reserved(container) for container in spec["containers"]]
    init = [reserved(container) for container in spec.get("initContainers") or ()]
    if spec.get("resources") and status.get("resources"):
        spec = _with_actual(spec, _pod_level_status(spec, status), is_infeasible=is_infeasible)
    if containers == spec["containers"] and init == (spec.get("initContainers") or []):
        return spec
    return {**spec, "containers": containers, "initContainers": init}


def _pod_level_status(spec: Mapping[str, Any], status: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the actual amounts of the resources that are set at the pod's level. The others are sums."""
    resources = {}
    for field in ("requests", "limits"):
        actual = container_amounts(status, field)
        resources[field] = {name: actual[name] for name in container_amounts(spec, field) if name in actual}
    return {"resources": resources}


def _with_actual(container: Mapping[str, Any], status: Mapping[str, Any], *, is_infeasible: bool) -> Mapping[str, Any]:
    desired = container_amounts(container, "requests"), container_amounts(container, "limits")
    requests = greater(container_amounts(status, "requests"), status.get("allocatedResources") or {})
    limits = container_amounts(status, "limits")
    if (requests, limits) == desired:
        return container
    if not is_infeasible:
        requests = greater(desired[0], requests)
        limits = greater(desired[1], limits)
    return {**container, "resources": {"requests": requests, "limits": limits}}
