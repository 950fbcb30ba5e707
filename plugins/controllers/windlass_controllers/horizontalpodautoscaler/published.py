"""Metrics that pods expose in the Prometheus text format, found through the usual annotations.

    metadata:
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8000", prometheus.io/path: /metrics}

A gauge is used as is, and a counter as its rate per second between two scrapes. A metric with several series is the sum
of those that its selector matches, or of all if it has none.
"""

import asyncio
from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Any

from prometheus_client.parser import text_string_to_metric_families

from windlass import ApiError, Clock, NotFoundError
from windlass.aio import each, every
from windlass.apis.resources import PODS, SERVICES
from windlass.client import Client, list_pages
from windlass.objects import annotations_of, from_label_selector, from_labels
from windlass.plugin.interfaces.metrics import MetricQuery

ANNOTATION = "prometheus.io/"
ANNOTATION_COST = 3
CONCURRENT_PODS = 16
FORGET_SECONDS = 600.0
"""A counter that has not been read for this long probably belongs to a deleted pod."""
Pod = Mapping[str, Any]


class PublishedMetrics:
    """Scrapes pods through the API server's proxy. A Service's metric is the sum over its pods."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._totals: dict[tuple[str, str, str], tuple[float, float]] = {}
        self._slots = asyncio.Semaphore(CONCURRENT_PODS)

    async def pods_metric(self, query: MetricQuery, pods: Sequence[Pod]) -> Mapping[str, float] | None:
        """Return the value of each pod that publishes the metric, or None if no pod does."""
        publishing = iter([pod async for pod in each(pods, ANNOTATION_COST) if _annotation(pod, "scrape") == "true"])
        found: dict[str, float] = {}

        async def scrape() -> None:
            for pod in publishing:
                value = await self._value(query, pod)
                if value is not None:
                    found[pod["metadata"]["name"]] = value

        await every(*(scrape() for _ in range(CONCURRENT_PODS)))
        return found or None

    async def object_metric(self, query: MetricQuery, described: Mapping[str, Any]) -> float | None:
        """Return the sum over the pods of a Service."""
        if described["kind"] != "Service":
            return None
        try:
            service = await self._client.get(SERVICES, described["name"], query.namespace)
        except NotFoundError:
            return None
        selector = from_labels(service["spec"].get("selector") or {})
        pages = list_pages(self._client, PODS, query.namespace, label_selector=str(selector))
        found = await self.pods_metric(query, [pod async for page in pages for pod in page["items"]])
        return None if found is None else sum(found.values())

    async def external_metric(self, query: MetricQuery) -> float | None:  # noqa: ARG002
        """Return None: this source has no external metrics."""
        return None

    async def _value(self, query: MetricQuery, pod: Pod) -> float | None:
        """Return a pod's value. None if it does not respond, lacks the metric, or a rate needs a second sample."""
        metadata = pod["metadata"]
        port = _annotation(pod, "port") or "80"
        path = (_annotation(pod, "path") or "/metrics").lstrip("/")
        try:
            async with self._slots:
                response = await self._client.raw(
                    "GET", f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}:{port}/proxy/{path}"
                )
            total, is_counter = parse_metric(response.body.decode(errors="replace"), query)
        except ApiError, ValueError:
            return None
        if total is None or not is_counter:
            return total
        key = (metadata["uid"], query.name, str(query.selector))
        now = self._clock.monotonic()
        self._forget(now - FORGET_SECONDS)
        before = self._totals.pop(key, None)
        self._totals[key] = (now, total)
        if before is None or now <= before[0]:
            return None
        return max(0.0, total - before[1]) / (now - before[0])

    def _forget(self, since: float) -> None:
        """Drop the counters that were last read before `since`. They are ordered by that time."""
        for key in list(takewhile(lambda key: self._totals[key][0] < since, self._totals)):
            del self._totals[key]


def _annotation(pod: Pod, name: str) -> str:
    return str(annotations_of(pod).get(ANNOTATION + name) or "")


def parse_metric(text: str, query: MetricQuery) -> tuple[float | None, bool]:
    """Return the sum of a metric's selected series, and whether it is a counter. Raises ValueError for invalid text."""
    selector = from_label_selector(query.selector or {})
    for family in text_string_to_metric_families(text):
        chosen = [
            sample.value for sample in family.samples if sample.name == query.name and selector.matches(sample.labels)
        ]
        if chosen:
            return sum(chosen), family.type == "counter"
    return None, False
