"""Metrics for autoscaling, other than the CPU and memory usage of containers.

The horizontal pod autoscaler queries the registered sources in order, until one has the metric. It does so every 15
seconds for each autoscaler that uses such a metric. A query times out after 10 seconds.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol


@dataclass(frozen=True, slots=True)
class MetricQuery:
    """The requested metric. `selector` is a LabelSelector object, or None if the autoscaler has none.

    `pod_selector` selects the pods of the autoscaler's target, in query form, such as `app=web`.
    """

    namespace: str
    name: str
    selector: Mapping[str, Any] | None = None
    pod_selector: str = field(default="", compare=False)


class MetricsSource(Protocol):
    """A source of metrics.

    Return None for an unknown metric. An exception is reported in the autoscaler's condition.
    """

    async def pods_metric(self, query: MetricQuery, pods: Sequence[Mapping[str, Any]]) -> Mapping[str, float] | None:
        """Return the value for each pod, by name (type Pods). Omit pods that have no value."""
        ...

    async def object_metric(self, query: MetricQuery, described: Mapping[str, Any]) -> float | None:
        """Return the value for one object (type Object). `described` has its apiVersion, kind and name."""
        ...

    async def external_metric(self, query: MetricQuery) -> float | None:
        """Return a value from outside the cluster (type External). If several series match, return their sum."""
        ...
