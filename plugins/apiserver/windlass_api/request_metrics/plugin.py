"""The built-in plugin `windlass-api-metrics`: middleware that counts requests, and the routes for monitoring.

Every label value comes from a closed set, so clients cannot increase the number of series.
"""

import time
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from itertools import accumulate
from typing import TYPE_CHECKING, Any, NamedTuple

from prometheus_client import CollectorRegistry, Metric, generate_latest
from prometheus_client.core import CounterMetricFamily, HistogramMetricFamily
from prometheus_client.registry import Collector

from windlass import HttpContext
from windlass.aio.fairness import offload
from windlass.caches import bounded_cache
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.hookspecs import hookimpl
from windlass.plugin.registration import DriverRegistration
from windlass_kinds.registration import part

if TYPE_CHECKING:  # every Windlass process loads plugins, but only the API server needs Falcon
    from falcon.asgi import Response

    from windlass.api.http.request import ApiRequest
    from windlass.apiserver.context import Server

PROMETHEUS_TEXT = "text/plain; version=0.0.4; charset=utf-8"
VERBS = {
    "get": "GET",
    "list": "LIST",
    "watch": "WATCH",
    "create": "POST",
    "update": "PUT",
    "patch": "PATCH",
    "delete": "DELETE",
    "deletecollection": "DELETE",
}
CONNECTS = frozenset({"exec", "attach", "portforward", "proxy"})
KNOWN_PATHS = 4096
BUCKETS = (0.001, 0.005, 0.025, 0.1, 0.5, 1.0, 5.0, 30.0, 60.0)
"""The usual objectives for reads and writes need the bounds 1, 5 and 30."""
STREAMS = frozenset({"WATCH", "watch", "CONNECT"})
TERMINATIONS = (429, 504)


class RequestLabels(NamedTuple):
    """The labels that Kubernetes gives a request. A path that is not a built-in resource has only `verb`."""

    verb: str
    group: str = ""
    version: str = ""
    resource: str = ""
    subresource: str = ""
    scope: str = ""


class Series:
    """The requests with one set of labels."""

    def __init__(self) -> None:
        self.codes: defaultdict[int, int] = defaultdict(int)
        self.buckets = [0] * (len(BUCKETS) + 1)
        self.seconds = 0.0

    def observe(self, code: int, seconds: float) -> None:
        """Count one request."""
        self.codes[code] += 1
        self.buckets[bisect_left(BUCKETS, seconds)] += 1
        self.seconds += seconds


class RequestMetrics(Collector):
    """Middleware that counts requests. Only `resources` (group, version, plural) and `subresources` appear as labels.

    Only the event loop counts, so plain numbers suffice. The library's own metrics take three locks per request.
    """

    def __init__(self, resources: Container[tuple[str, str, str]], subresources: Container[str] = ()) -> None:
        self._subresources = subresources
        self._resources = resources
        self.series: defaultdict[RequestLabels, Series] = defaultdict(Series)
        self._series_of = bounded_cache(KNOWN_PATHS)(self._find_series)

    async def process_response(self, req: ApiRequest, resp: Response, *_outcome: object) -> None:
        """Count the request. The duration of a stream is the time until its headers are ready."""
        context = req.context
        _, group, version, plural, namespace, name, subresource, _ = req.parsed_path
        collection_scope = "namespace" if namespace else "cluster"
        scope = "resource" if name or context.verb == "create" else collection_scope
        is_apply = context.verb == "patch" and "apply-patch" in req.header(b"content-type")
        series = self._series_of((context.verb, group, version, plural, subresource, scope), is_apply)
        series.observe(resp.status_code, time.perf_counter() - context.started)

    def _find_series(self, sent: tuple[str, ...], is_apply: bool) -> Series:  # noqa: FBT001 - a cheaper cache key
        verb, group, version, plural, subresource, scope = sent
        label = self._verb_label(verb, subresource, is_apply=is_apply)
        if (group, version, plural) not in self._resources:
            return self.series[RequestLabels(label)]
        known = subresource if subresource in self._subresources else ""
        return self.series[RequestLabels(label, group, version, plural, known, scope)]

    def _verb_label(self, verb: str, subresource: str, *, is_apply: bool) -> str:
        if verb not in VERBS:
            return "other"
        if subresource in CONNECTS:
            return "CONNECT"
        return "APPLY" if is_apply else VERBS[verb]

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics for the registry."""
        total = CounterMetricFamily(
            "apiserver_request",
            "Requests by verb, resource and code.",
            labels=["verb", "group", "version", "resource", "subresource", "scope", "code"],
        )
        duration = HistogramMetricFamily(
            "apiserver_request_duration_seconds",
            "Time from request to response headers.",
            labels=["verb", "group", "version", "resource", "subresource", "scope"],
        )
        objective = HistogramMetricFamily(
            "apiserver_request_sli_duration_seconds",
            "The same duration without watches and connections, under the name that error budgets use.",
            labels=["verb", "group", "version", "resource", "subresource", "scope"],
        )
        terminations = CounterMetricFamily(
            "apiserver_request_terminations",
            "Requests that were rejected because of load (429), or timed out (504).",
            labels=["verb", "group", "version", "resource", "subresource", "scope", "code"],
        )
        bounds = [*map(str, BUCKETS), "+Inf"]
        for labels, series in self.series.items():
            for code, count in series.codes.items():
                total.add_metric([*labels, str(code)], count)
                # An eviction also gets 429 from a PodDisruptionBudget.
                if code in TERMINATIONS and labels.subresource != "eviction":
                    terminations.add_metric([*labels, str(code)], count)
            buckets = [*zip(bounds, accumulate(series.buckets), strict=True)]
            duration.add_metric(labels, buckets, series.seconds)
            if labels.verb not in STREAMS:
                objective.add_metric(labels, buckets, series.seconds)
        yield from (total, duration, objective, terminations)


class _Collected(Collector):
    def __init__(self, metrics: Sequence[Metric]) -> None:
        self._metrics = metrics

    def collect(self) -> Sequence[Metric]:
        """Return the metrics as they were."""
        return self._metrics


class Exposition:
    """`/metrics`."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self._registry = registry

    async def on_get(self, _req: ApiRequest, resp: Response) -> None:
        """Return all metrics in the Prometheus text format."""
        collected = _Collected([*self._registry.collect()])  # on the loop, which changes the counts
        resp.data = await offload(generate_latest, collected)
        resp.content_type = PROMETHEUS_TEXT


def _build_middleware(server: Server) -> RequestMetrics:
    resources = {kind.resource[:3] for kind in (*server.backend.scheme, *server.endpoints.kinds)}
    subresources = server.endpoints.subresource_names
    middleware = RequestMetrics(resources, subresources)
    server.metrics.register(middleware)
    return middleware


def _build_exposition(context: HttpContext) -> dict[str, Exposition]:
    return {"/metrics": Exposition(context.metrics)}


@hookimpl
def register_middleware() -> Sequence[ServerRegistration[RequestMetrics]]:
    """Register the request counter."""
    return [ServerRegistration("request-metrics", _build_middleware, "counts requests by verb, resource and code")]


@hookimpl
def register_routes() -> Sequence[DriverRegistration | ServerRegistration[Any]]:
    """Register `/metrics`, `/statusz` and `/flagz`."""
    return [
        DriverRegistration("metrics", _build_exposition, "/metrics"),
        part("statusz", "windlass_api.request_metrics.status_pages:status_route", "/statusz"),
        part("flagz", "windlass_api.request_metrics.status_pages:flags_route", "/flagz"),
    ]
