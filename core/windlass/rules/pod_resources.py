"""A pod's effective resource requests and limits. Pure; the scheduler, quotas and host agents all use it."""

from collections.abc import Callable, Mapping
from typing import Any

from windlass.apimachinery import quantity

CPU = "cpu"
MOST = 2**52
"""A cap above any node's capacity, low enough that the sum over a node's pods cannot overflow 64 bits."""


def resource_amount(name: str, text: Any) -> int:
    """Convert a quantity to an integer, rounded up and capped at `MOST`: millicores for CPU, whole units otherwise."""
    return min(quantity.cpu_millis(str(text)) if name == CPU else quantity.int_value(str(text)), MOST)


def container_requests(container: Mapping[str, Any]) -> dict[str, int]:
    """Return the requests of one container."""
    return _amounts(container.get("resources", {}).get("requests"))


def container_limits(container: Mapping[str, Any]) -> dict[str, int]:
    """Return the limits of one container."""
    return _amounts(container.get("resources", {}).get("limits"))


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
    needs the larger, plus its overhead. `view` changes each container's requests first.
    """
    total = _peak(spec, lambda container: view(container_requests(container)))
    _add(total, _amounts(spec.get("overhead")))
    return total


def pod_limits(spec: Mapping[str, Any]) -> dict[str, int]:
    """Sum a pod's limits by the rule of `pod_requests`. A resource that no container limits is left out."""
    total = _peak(spec, container_limits)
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
        if container.get("restartPolicy") == "Always":
            _add(total, amounts)
            _add(sidecars, amounts)
        else:
            _add(amounts, sidecars)
            _raise_to(peak, amounts)
    _raise_to(total, peak)
    return total
