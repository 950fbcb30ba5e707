"""metrics.k8s.io/v1beta1: the current usage of nodes and pods (`kubectl top`).

Host agents measure it; it is never stored.
"""

from datetime import datetime
from typing import Any

from windlass.apimachinery.quantity import cpu_millis, int_value
from windlass.apimachinery.schema import ListOf, MapOf, ObjectSchema, Quantity, Str, Time
from windlass.apimachinery.scheme import Column, KindDefinition, Strategy
from windlass.apimachinery.types import Obj
from windlass.apis.meta.v1 import ApiObject

OPENAPI_PREFIX = "io.k8s.metrics.pkg.apis.metrics.v1beta1"
MEBIBYTE = 1 << 20


class ContainerMetrics(ObjectSchema):
    """The resource usage of one container."""

    name = Str("Name of the container.", required=True)
    usage = MapOf(
        "Resource usage: average CPU over the window, and memory at its end.",
        Quantity("Amount of the resource."),
        required=True,
    )


class NodeMetrics(ApiObject):
    """The resource usage of one node."""

    timestamp = Time("End of the measurement window.", required=True)
    usage = MapOf(
        "Resource usage: average CPU over the window, and memory at its end.",
        Quantity("Amount of the resource."),
        required=True,
    )
    window = Str("Duration of the window over which CPU usage was measured.", required=True)


class PodMetrics(ApiObject):
    """The resource usage of a pod's containers."""

    containers = ListOf("Resource usage of each container.", ContainerMetrics, required=True)
    timestamp = Time("End of the measurement window.", required=True)
    window = Str("Duration of the window over which CPU usage was measured.", required=True)


def _usages(obj: Obj) -> list[dict[str, Any]]:
    return [c["usage"] for c in obj["containers"]] if "containers" in obj else [obj["usage"]]


def _cpu(obj: Obj, _now: datetime) -> str:
    return f"{sum(cpu_millis(usage['cpu']) for usage in _usages(obj))}m"


def _memory(obj: Obj, _now: datetime) -> str:
    return f"{sum(int_value(usage['memory']) for usage in _usages(obj)) // MEBIBYTE}Mi"


class UsageStrategy(Strategy):
    """Behaviour of metrics, which are read-only."""

    columns = (
        Column("Cpu", _cpu, description="Cores used."),
        Column("Memory", _memory, description="Memory working set."),
        Column("Window", lambda obj, _now: obj["window"], description="Time over which cpu was measured."),
    )


KINDS = (
    KindDefinition(
        "metrics.k8s.io",
        "v1beta1",
        "NodeMetrics",
        "nodes",
        "",
        namespaced=False,
        schema=NodeMetrics,
        strategy=UsageStrategy(),
    ),
    KindDefinition(
        "metrics.k8s.io",
        "v1beta1",
        "PodMetrics",
        "pods",
        "",
        namespaced=True,
        schema=PodMetrics,
        strategy=UsageStrategy(),
    ),
)
NODE_METRICS, POD_METRICS = KINDS
