"""Compute a pod's quality of service class."""

from decimal import Decimal

from windlass.apimachinery.memoize import memoize_by_value
from windlass.apimachinery.quantity import parse_quantity
from windlass.apimachinery.types import ObjView

QOS_RESOURCES = ("cpu", "memory")


def qos_class(spec: ObjView) -> str:
    """Return `Guaranteed`, `Burstable` or `BestEffort`, by the cpu and memory of the pod, or else of all containers."""
    is_shared = spec.get("resources") is not None
    containers = [spec] if is_shared else [*(spec.get("containers") or []), *(spec.get("initContainers") or [])]
    return _class_of([container.get("resources") or {} for container in containers])


@memoize_by_value
def _class_of(requirements: list[ObjView]) -> str:
    requests = [_amounts(resources, "requests") for resources in requirements]
    limits = [_amounts(resources, "limits") for resources in requirements]
    if not any(amount for amounts in (*requests, *limits) for amount in amounts.values()):
        return "BestEffort"
    # An absent request defaults to the limit. A request of zero does not.
    guaranteed = all(
        all(limit.get(name) for name in QOS_RESOURCES) and {**limit, **request} == limit
        for request, limit in zip(requests, limits, strict=True)
    )
    return "Guaranteed" if guaranteed else "Burstable"


def pod_qos_class(pod: ObjView) -> str:
    """Return the class that a pod was given at its creation. It never changes, even if the rules do."""
    return (pod.get("status") or {}).get("qosClass") or qos_class(pod["spec"])


def _amounts(resources: ObjView, field: str) -> dict[str, Decimal]:
    listed = resources.get(field) or {}
    return {name: parse_quantity(listed[name]) for name in QOS_RESOURCES if listed.get(name) is not None}
