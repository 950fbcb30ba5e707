"""Reads an autoscaler's metrics and the replica count that each one proposes."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from functools import partial

from windlass import ApiError, Clock, Obj, ObjView, Resource
from windlass.aio import each
from windlass.client import Client
from windlass.clock import parse_rfc3339
from windlass.controllers.batches import POD_COST, compute
from windlass.objects import cpu_millis as thousandths
from windlass.objects import format_label_selector, parse_duration
from windlass.plugin.interfaces.metrics import MetricQuery, MetricsSource
from windlass_controllers.horizontalpodautoscaler.plan import Failure, Proposal
from windlass_controllers.horizontalpodautoscaler.replica_calculator import (
    DEFAULT_TOLERANCE,
    AverageValue,
    MetricError,
    Sample,
    Tolerance,
    Utilization,
    quantity,
    replicas_by_pods,
    replicas_by_share,
    replicas_by_total,
    requests_of,
)
from windlass_kinds.objects.workloads import METRIC_SOURCE_FIELDS

POD_METRICS = Resource("metrics.k8s.io", "v1beta1", "pods")
SOURCE_TIMEOUT_SECONDS = 10.0
SAMPLE_COST = 2


@dataclass(frozen=True, slots=True)
class Target:
    """The scale target: its pods, and its desired and observed replica counts."""

    namespace: str
    selector: str
    pods: Sequence[Obj]
    replicas: int
    observed: int
    tolerance: Tolerance = DEFAULT_TOLERANCE


class MetricReader:
    """Reads container usage from the resource metrics API, and all other metrics from the metrics sources."""

    def __init__(self, client: Client, clock: Clock, sources: Mapping[str, MetricsSource]) -> None:
        self._client = client
        self._clock = clock
        self._sources = sources

    async def read(self, metric: ObjView, target: Target) -> Proposal | Failure:
        """Return the proposal of one metric in a spec, or why it is unavailable. Raises only on cancellation."""
        kind = metric["type"]
        source = metric[METRIC_SOURCE_FIELDS[metric["type"]]]
        try:
            replicas, name, current = await self._readers[kind](self, source, target)
        except (ApiError, MetricError) as error:
            message = f"failed to get {_describe(kind, source)}: {error}"
            return Failure(f"FailedGet{kind}Metric", str(error), message)
        identity = {key: source[key] for key in ("container", "name", "metric", "describedObject") if key in source}
        return Proposal(replicas, name, {"type": kind, METRIC_SOURCE_FIELDS[kind]: {**identity, "current": current}})

    async def _resource(self, source: ObjView, target: Target) -> tuple[int, str, Obj]:
        resource = source["name"]
        container = source.get("container", "")
        wanted = source["target"]
        is_amount = wanted.get("averageValue") is not None
        try:
            samples = await self._usage(target, resource, container)
            metric_target = (
                AverageValue(thousandths(wanted["averageValue"]))
                if is_amount
                else Utilization(
                    wanted["averageUtilization"], await compute(requests_of, target.pods, resource, container)
                )
            )
            propose = partial(replicas_by_pods, is_cpu=resource == "cpu")
            replicas, current = await compute(
                propose, target.pods, samples, metric_target, target.replicas, self._clock.now(), target.tolerance
            )
        except (ApiError, MetricError) as error:
            raise MetricError(f"failed to get {resource} {'usage' if is_amount else 'utilization'}: {error}") from error
        of = f"{resource} container resource" if container else f"{resource} resource"
        return replicas, of if is_amount else f"{of} utilization (percentage of request)", current

    async def _usage(self, target: Target, resource: str, container: str) -> dict[str, Sample]:
        """Return each pod's usage. A pod is omitted if any of its containers lacks the metric."""
        try:
            listed = await self._client.list(POD_METRICS, target.namespace, label_selector=target.selector)
        except ApiError as error:
            raise MetricError(f"unable to get metrics for resource {resource}: {error}") from error
        if not listed["items"]:
            text = "no metrics returned from resource metrics API"
            raise MetricError(f"unable to get metrics for resource {resource}: {text}")
        found = {}
        async for item in each(listed["items"], POD_COST):
            used = [entry["usage"].get(resource) for entry in item["containers"] if container in ("", entry["name"])]
            if used and None not in used:
                window = timedelta(seconds=parse_duration(item["window"]))
                total = sum(thousandths(amount) for amount in used)
                found[item["metadata"]["name"]] = Sample(total, parse_rfc3339(item["timestamp"]), window)
        return found

    async def _pods(self, source: ObjView, target: Target) -> tuple[int, str, Obj]:
        query = _query(source, target)
        found = await self._query_sources(query, lambda provider: provider.pods_metric(query, target.pods))
        samples = {name: Sample(round(value * 1000)) async for name, value in each(list(found.items()), SAMPLE_COST)}
        metric_target = AverageValue(thousandths(source["target"]["averageValue"]))
        replicas, current = await compute(
            replicas_by_pods, target.pods, samples, metric_target, target.replicas, self._clock.now(), target.tolerance
        )
        return replicas, f"pods metric {query.name}", current

    async def _object(self, source: ObjView, target: Target) -> tuple[int, str, Obj]:
        query = _query(source, target)
        described = source["describedObject"]
        value = await self._query_sources(query, lambda provider: provider.object_metric(query, described))
        replicas, current = await _by_value(source["target"], round(value * 1000), target)
        return replicas, f"{described['kind']} metric {query.name}", current

    async def _external(self, source: ObjView, target: Target) -> tuple[int, str, Obj]:
        query = _query(source, target)
        value = await self._query_sources(query, lambda provider: provider.external_metric(query))
        replicas, current = await _by_value(source["target"], round(value * 1000), target)
        return replicas, f"external metric {query.name}({format_label_selector(query.selector) or 'nil'})", current

    async def _query_sources[T](self, query: MetricQuery, fetch: Callable[[MetricsSource], Awaitable[T | None]]) -> T:
        """Return the first source's result. Raises MetricError if a source fails or none has the metric."""
        for name, source in self._sources.items():
            try:
                async with asyncio.timeout(SOURCE_TIMEOUT_SECONDS):
                    found = await fetch(source)
            except Exception as error:
                text = (
                    f"timed out after {SOURCE_TIMEOUT_SECONDS:g} s"
                    if isinstance(error, TimeoutError)
                    else str(error) or repr(error)
                )
                raise MetricError(f"unable to get metric {query.name}: metrics source {name}: {text}") from error
            if found is not None:
                return found
        queried = ", ".join(self._sources) or "none is installed"
        raise MetricError(f"unable to get metric {query.name}: no metrics source provides it (queried: {queried})")

    _readers: Mapping[str, Callable[[MetricReader, ObjView, Target], Awaitable[tuple[int, str, Obj]]]] = {
        "ContainerResource": _resource,
        "Resource": _resource,
        "Pods": _pods,
        "Object": _object,
        "External": _external,
    }


def _query(source: ObjView, target: Target) -> MetricQuery:
    return MetricQuery(target.namespace, source["metric"]["name"], source["metric"].get("selector"), target.selector)


async def _by_value(wanted: ObjView, value: int, target: Target) -> tuple[int, Obj]:
    """Compare an aggregate metric with its total or per-pod target."""
    if wanted.get("averageValue") is None:
        replicas = await compute(
            replicas_by_total, target.pods, value, thousandths(wanted["value"]), target.replicas, target.tolerance
        )
        return replicas, {"value": quantity(value)}
    replicas, share = replicas_by_share(value, thousandths(wanted["averageValue"]), target.observed, target.tolerance)
    return replicas, {"averageValue": quantity(share)}


def _describe(kind: str, source: ObjView) -> str:
    """Return a metric's description for error messages."""
    descriptions = {
        "Resource": f"{source.get('name')} resource metric value",
        "ContainerResource": f"{source.get('container')} container metric value",
        "Pods": "pods metric value",
        "Object": "object metric value",
        "External": f"{(source.get('metric') or {}).get('name')} external metric value",
    }
    return descriptions[kind]
