"""The series that every component of Kubernetes has: client-go's `rest_client_*`, and its version."""

from collections.abc import Iterator
from itertools import accumulate

from prometheus_client import REGISTRY, Metric
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily
from prometheus_client.registry import Collector

from windlass.client.request_counts import BUCKETS, REQUESTS
from windlass.version import KUBERNETES_MINOR, KUBERNETES_VERSION


class _ClientMetrics(Collector):
    def collect(self) -> Iterator[Metric]:
        total = CounterMetricFamily("rest_client_requests", "API requests, except watches", labels=["method", "code"])
        for (method, code), count in list(REQUESTS.codes.items()):
            total.add_metric([method, str(code)], count)
        duration = HistogramMetricFamily(
            "rest_client_request_duration_seconds", "Duration of API requests", labels=["verb"]
        )
        bounds = [*map(str, BUCKETS), "+Inf"]
        for method, counts in list(REQUESTS.buckets.items()):
            duration.add_metric([method], [*zip(bounds, accumulate(counts), strict=True)], REQUESTS.seconds[method])
        build = GaugeMetricFamily(
            "kubernetes_build_info", "Always 1; the labels are the version", labels=["git_version", "major", "minor"]
        )
        build.add_metric([KUBERNETES_VERSION, "1", str(KUBERNETES_MINOR)], 1)
        yield from (total, duration, build)


REGISTRY.register(_ClientMetrics())
