"""Computes the replica count for one metric with Kubernetes' algorithm, in milli-units. Pure.

Replicas are proportional to the ratio of the current value to the target. Pods without metrics count as idle when
scaling up and as busy when scaling down, so that missing data never causes scaling.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any, Protocol

from windlass import Obj
from windlass.apimachinery.meta import is_ready
from windlass.clock import is_future, parse_rfc3339
from windlass.objects import cpu_millis as thousandths
from windlass.objects import find_condition, from_decimal, is_being_deleted
from windlass_controllers.pods import phase_of
from windlass_kinds.objects.pods import CPU, is_sidecar, pod_requests

Pod = Mapping[str, Any]
TOLERANCE = 0.1  # this and the following two are kube-controller-manager's defaults
CPU_INITIALIZATION = timedelta(minutes=5)
"""How long after its start a pod's CPU usage is attributed to initialization."""
INITIAL_READINESS = timedelta(seconds=30)
"""A pod that became unready this soon after its start is treated as never having been ready."""


class MetricError(Exception):
    """The replica count for a metric cannot be computed."""


@dataclass(frozen=True, slots=True)
class Sample:
    """One pod's metric value. `taken_at` and `window` are set if it was measured over an interval."""

    value: int
    taken_at: datetime | None = None
    window: timedelta = timedelta(0)


@dataclass(frozen=True, slots=True)
class Tolerance:
    """How far below and above its target a metric may be without causing scaling, as fractions of the target."""

    down: float = TOLERANCE
    up: float = TOLERANCE

    def covers(self, ratio: float) -> bool:
        """Return whether a ratio of the current value to the target causes no scaling."""
        return 1 - self.down <= ratio <= 1 + self.up


DEFAULT_TOLERANCE = Tolerance()


def tolerance_of(spec: Mapping[str, Any]) -> Tolerance:
    """Return the tolerance in an autoscaler's `behavior`."""

    def read(direction: str) -> float:
        declared = ((spec.get("behavior") or {}).get(direction) or {}).get("tolerance")
        return TOLERANCE if declared is None else thousandths(declared) / 1000

    return Tolerance(down=read("scaleDown"), up=read("scaleUp"))


class MetricTarget(Protocol):
    """The target of a per-pod metric."""

    def compare(self, values: Mapping[str, int]) -> tuple[float, Obj]:
        """Return the ratio of the current value to the target, and the current value for the status."""
        ...

    def fallback_usage(self, pod: str) -> int:
        """Return the usage to assume for a pod without metrics when scaling down."""
        ...


@dataclass(frozen=True, slots=True)
class AverageValue:
    """A target average value per pod."""

    target: int

    def compare(self, values: Mapping[str, int]) -> tuple[float, Obj]:
        """Compare the average with the target."""
        average = sum(values.values()) // len(values)
        return average / self.target, {"averageValue": quantity(average)}

    def fallback_usage(self, pod: str) -> int:  # noqa: ARG002
        """Return the target value."""
        return self.target


@dataclass(frozen=True, slots=True)
class Utilization:
    """A target percentage of the pods' total requests."""

    target: int
    requests: Mapping[str, int]

    def compare(self, values: Mapping[str, int]) -> tuple[float, Obj]:
        """Compare the total usage with the total requests."""
        known = {pod: value for pod, value in values.items() if pod in self.requests}
        requested = sum(self.requests[pod] for pod in known)
        if not requested:
            raise MetricError("no metrics returned matched known pods")
        used = sum(known.values())
        percent = used * 100 // requested
        return percent / self.target, {"averageUtilization": percent, "averageValue": quantity(used // len(known))}

    def fallback_usage(self, pod: str) -> int:
        """Return the whole request, or the target if that is above 100%."""
        return self.requests[pod] * max(100, self.target) // 100


def quantity(value: int) -> str:
    """Format milli-units as a quantity."""
    return from_decimal(Decimal(value).scaleb(-3))


def requests_of(pods: Iterable[Pod], resource: str, container: str = "") -> dict[str, int]:
    """Return each pod's request, for the whole pod or the named container. Raises MetricError."""
    return {pod["metadata"]["name"]: _request_of(pod, resource, container) for pod in pods}


def _request_of(pod: Pod, resource: str, container: str) -> int:
    spec = pod["spec"]
    name = pod["metadata"]["name"]
    if not container and (spec.get("resources") or {}).get("requests"):
        amount = pod_requests(spec).get(resource)
        if amount is None:
            raise MetricError(f"missing pod-level request for {resource} in Pod {name}")
        return amount if resource == CPU else amount * 1000
    sidecars = [declared for declared in spec.get("initContainers") or () if is_sidecar(declared)]
    total = 0
    for declared in (*spec["containers"], *sidecars):
        if container not in ("", declared["name"]):
            continue
        request = ((declared.get("resources") or {}).get("requests") or {}).get(resource)
        if request is None:
            raise MetricError(f"missing request for {resource} in container {declared['name']} of Pod {name}")
        total += thousandths(request)
    return total


@dataclass(frozen=True, slots=True)
class Groups:
    """Pod names by the state of their metrics. Terminating and failed pods are in no group."""

    ready: frozenset[str]
    unready: frozenset[str]
    missing: frozenset[str]


def group_pods(pods: Iterable[Pod], samples: Mapping[str, Sample], now: datetime, *, is_cpu: bool) -> Groups:
    """Group pods into those with usable metrics, those that are starting, and those without metrics."""
    ready = set()
    unready = set()
    missing = set()
    for pod in pods:
        name = pod["metadata"]["name"]
        if is_being_deleted(pod) or phase_of(pod) == "Failed":
            continue
        sample = samples.get(name)
        if phase_of(pod) == "Pending":
            unready.add(name)
        elif sample is None:
            missing.add(name)
        elif is_cpu and _is_starting(pod, sample, now):
            unready.add(name)
        else:
            ready.add(name)
    return Groups(frozenset(ready), frozenset(unready), frozenset(missing))


def _is_starting(pod: Pod, sample: Sample, now: datetime) -> bool:
    """Return whether a pod's CPU usage may still be due to initialization."""
    status = pod.get("status") or {}
    condition = find_condition(status.get("conditions"), "Ready")
    if condition is None or not status.get("startTime") or not condition.get("lastTransitionTime"):
        return True
    started = parse_rfc3339(status["startTime"])
    changed = parse_rfc3339(condition["lastTransitionTime"])
    is_unready = condition["status"] == "False"
    if started + CPU_INITIALIZATION > now and not is_future(started, now):
        return is_unready or (sample.taken_at is not None and sample.taken_at < changed + sample.window)
    return is_unready and started + INITIAL_READINESS > changed


def replicas_by_pods(  # noqa: PLR0913 - the inputs of Kubernetes' algorithm
    pods: Sequence[Pod],
    samples: Mapping[str, Sample],
    metric_target: MetricTarget,
    replicas: int,
    now: datetime,
    tolerance: Tolerance = DEFAULT_TOLERANCE,
    *,
    is_cpu: bool = False,
) -> tuple[int, Obj]:
    """Return the replica count that the pods' metrics propose, and their current value. Raises MetricError."""
    if not pods:
        raise MetricError("No pods returned by selector while calculating replica count")
    groups = group_pods(pods, samples, now, is_cpu=is_cpu)
    values = {name: samples[name].value for name in groups.ready}
    if not values:
        raise MetricError("did not receive metrics for targeted pods (pods might be unready)")
    ratio, current = metric_target.compare(values)
    scales_up = ratio > 1
    if not groups.missing and not (groups.unready and scales_up):
        return (replicas if tolerance.covers(ratio) else math.ceil(ratio * len(values))), current
    if ratio != 1:
        values |= {name: 0 if scales_up else metric_target.fallback_usage(name) for name in groups.missing}
    if scales_up:
        values |= dict.fromkeys(groups.unready, 0)
    # Recompute with the conservative values, and do not scale if that reverses the direction.
    adjusted_ratio, _ = metric_target.compare(values)
    proposed = math.ceil(adjusted_ratio * len(values))
    reverses = (adjusted_ratio > 1) != scales_up or (proposed < replicas if scales_up else proposed > replicas)
    return (replicas if tolerance.covers(adjusted_ratio) or reverses else proposed), current


def replicas_by_total(
    pods: Sequence[Pod], value: int, target: int, replicas: int, tolerance: Tolerance = DEFAULT_TOLERANCE
) -> int:
    """Return the replica count that an aggregate metric proposes for the target value `target`."""
    ratio = value / target
    if not replicas:
        return math.ceil(ratio)
    if tolerance.covers(ratio):
        return replicas
    return math.ceil(ratio * sum(phase_of(pod) == "Running" and is_ready(pod) for pod in pods))


def replicas_by_share(
    value: int, target: int, replicas: int, tolerance: Tolerance = DEFAULT_TOLERANCE
) -> tuple[int, int]:
    """Return the replica count for a per-replica target of `target`, and the current value per replica."""
    near = replicas and tolerance.covers(value / (target * replicas))
    return (replicas if near else math.ceil(value / target)), math.ceil(value / max(1, replicas))
