"""The resource usage of the node and its pods: `/stats/summary`, `/metrics/resource` and `/metrics/cadvisor`."""

import asyncio
from collections.abc import Awaitable, Iterable
from types import SimpleNamespace

import falcon
import falcon.asgi
import orjson
from prometheus_client import Metric, generate_latest

from windlass import RuntimeDriverError
from windlass_hostagent.stats.collector import StatsCollector
from windlass_hostagent.stats.exposition import cadvisor_metrics, resource_metrics

PROMETHEUS_TEXT = "text/plain; version=0.0.4; charset=utf-8"


class Stats:
    """Serves the latest sample in the kubelet's formats. Responds with 503 while the runtime provides none."""

    def __init__(self, collector: StatsCollector) -> None:
        self._collector = collector

    async def on_get(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Return the Summary, from which the API server builds `metrics.k8s.io`."""
        resp.data = orjson.dumps(await _available(self._collector.summary_with_rates()))
        resp.content_type = "application/json"

    async def on_get_resource(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Return the series that metrics-server reads."""
        await expose(resp, resource_metrics(*await _available(self._collector.snapshot())))

    async def on_get_cadvisor(self, _req: falcon.asgi.Request, resp: falcon.asgi.Response) -> None:
        """Return the series that dashboards for cAdvisor read."""
        sample, pods = await _available(self._collector.snapshot())
        await expose(resp, cadvisor_metrics(sample, pods, await self._collector.read_counters()))


async def _available[T](sampling: Awaitable[T]) -> T:
    try:
        return await sampling
    except (RuntimeDriverError, TimeoutError, OSError) as error:
        message = f"cannot get stats from the container runtime: {str(error) or 'no response'}"
        raise falcon.HTTPServiceUnavailable(description=message, retry_after=10) from error


async def expose(resp: falcon.asgi.Response, metrics: Iterable[Metric]) -> None:
    """Respond in the Prometheus text format. A full node has thousands of series, so a thread iterates over them."""
    resp.content_type = PROMETHEUS_TEXT
    resp.data = await asyncio.to_thread(generate_latest, SimpleNamespace(collect=lambda: metrics))
