"""`/apis/metrics.k8s.io/v1beta1`: resource usage from the host agents, cached for a few seconds."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

import orjson

from windlass.aio.fairness import each
from windlass.api.http.negotiation import negotiate
from windlass.api.http.rendering import Renderer
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse
from windlass.api.resources.endpoints import RawResource, VirtualHandle
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.selectors import parse_field_selector, parse_label_selector
from windlass.apimachinery.types import Obj
from windlass.apiserver.context import Server
from windlass.clock import Clock
from windlass.errors import ApiError, InternalServerError, MethodNotAllowedError, UnavailableError
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.registry.errors import not_found
from windlass_api.connections import endpoints as connections
from windlass_api.connections.agents import AgentConnections
from windlass_api.resource_metrics.usage import node_metrics, pod_metrics
from windlass_api.resource_metrics.v1beta1 import NODE_METRICS, POD_METRICS

CACHE_SECONDS = 5.0
TIMEOUT_SECONDS = 5.0
OBJECT_COST = 30
CONCURRENT_NODES = 32
Build = Callable[[Mapping[str, Any], Mapping[str, Any]], Obj | None]
log = get_logger(__name__)


class AgentSummaries:
    """Fetches `/stats/summary` from host agents."""

    def __init__(self, agents: AgentConnections) -> None:
        self._agents = agents

    async def summary(self, node: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return a node's summary. Raises ApiError, which is 503 after 5 s without a response."""
        name = node["metadata"]["name"]
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS), self._agents.get(node, ("stats", "summary"), {}) as response:
                return dict(orjson.loads(await response.read()))
        except TimeoutError as error:
            raise UnavailableError(
                f"node {name}: /stats/summary did not respond within {TIMEOUT_SECONDS:g} s"
            ) from error
        except orjson.JSONDecodeError as error:
            raise InternalServerError(f"node {name}: /stats/summary returned invalid JSON") from error


class MetricsHandler:
    """Serves node and pod metrics. An unreachable node is left out."""

    def __init__(self, source: AgentSummaries, reader: ObjectReader, clock: Clock) -> None:
        self._source = source
        self._reader = reader
        self._clock = clock
        self._results: dict[str, tuple[float, Mapping[str, Any] | None]] = {}
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._slots = asyncio.Semaphore(CONCURRENT_NODES)

    def endpoints(self) -> list[RawResource]:
        """Return NodeMetrics and PodMetrics."""
        found = []
        for kind, build in ((NODE_METRICS, node_metrics), (POD_METRICS, pod_metrics)):
            read = partial(self._render, kind=kind, build=build)
            handlers: dict[str, VirtualHandle] = {"get": read, "list": read, "watch": _reject_watch}
            found.append(RawResource(replace(kind, verbs=("get", "list")), handlers))
        return found

    async def _render(self, request: ApiRequest, kind: KindDefinition, build: Build) -> ApiResponse:
        """Query the nodes of the selected objects, then build and render the metrics in slices."""
        selected = []
        nodes = set()
        async for obj in self._select(request, kind.plural):
            if node := obj["spec"].get("nodeName") if kind is POD_METRICS else obj["metadata"]["name"]:
                nodes.add(node)
                selected.append(_brief(obj, node))
        summaries = await self._summaries(sorted(nodes))

        def metrics(part: Sequence[bytes]) -> list[Obj]:
            built = (build(obj, summaries[node]) for obj, node in map(orjson.loads, part) if node in summaries)
            return [found for found in built if found is not None]

        renderer = Renderer(kind, negotiate(request.header(b"accept")), self._clock)
        if not request.parsed_path.name:
            return await renderer.objects(selected, {}, metrics)
        found = metrics(selected)
        if not found:
            raise not_found(kind, request.parsed_path.name)
        return renderer.single(found[0])

    async def _select(self, request: ApiRequest, resource: str) -> AsyncIterator[Mapping[str, Any]]:
        """Yield the cached nodes or pods that a request selects."""
        if request.parsed_path.name:
            if found := self._reader.get(resource, request.parsed_path.namespace, request.parsed_path.name):
                yield found
            return
        labels = parse_label_selector(request.value("labelSelector"))
        fields = parse_field_selector(request.value("fieldSelector"))
        async for obj in each(self._reader.list(resource, request.parsed_path.namespace), OBJECT_COST):
            if labels.matches(obj["metadata"].get("labels")) and fields.matches(_fields(obj)):
                yield obj

    async def _summaries(self, names: Sequence[str]) -> dict[str, Mapping[str, Any]]:
        """Return the summaries of the nodes that respond."""
        summaries = await asyncio.gather(*(self._summary(name) for name in names))
        return {name: summary for name, summary in zip(names, summaries, strict=True) if summary is not None}

    async def _summary(self, name: str) -> Mapping[str, Any] | None:
        """Return a node's summary, at most five seconds old. Concurrent requests share one call to the agent."""
        before = self._results.get(name)
        if before is not None and before[1] is not None and self._clock.monotonic() - before[0] < CACHE_SECONDS:
            return before[1]
        node = self._reader.get("nodes", "", name)
        if node is None:
            self._results.pop(name, None)
            return None
        async with self._locks[name]:
            result = self._results.get(name)
            if result is None or result is before:
                summary = await self._fetch(node)
                result = self._results[name] = self._clock.monotonic(), summary
        return result[1]

    async def _fetch(self, node: Mapping[str, Any]) -> Mapping[str, Any] | None:
        try:
            async with self._slots:
                return await self._source.summary(node)
        except ApiError as error:
            log.warning("node_metrics_unavailable", node=node["metadata"]["name"], error=str(error))
            return None


async def _reject_watch(_request: ApiRequest) -> ApiResponse:
    raise MethodNotAllowedError("metrics cannot be watched: only get and list are supported")


def _brief(obj: Mapping[str, Any], node: str) -> bytes:
    """Return what the metrics need of an object, and its node.

    Thousands of parsed objects would take milliseconds to free.
    """
    metadata = {key: obj["metadata"].get(key) for key in ("name", "namespace", "uid", "labels")}
    return bytes(memoryview(orjson.dumps([{"metadata": metadata}, node])))  # without orjson's spare capacity


def _fields(obj: Mapping[str, Any]) -> dict[str, str]:
    metadata = obj["metadata"]
    return {"metadata.name": metadata["name"], "metadata.namespace": metadata.get("namespace", "")}


def endpoints(server: Server) -> list[RawResource]:
    """Return the group `metrics.k8s.io`."""
    summaries = AgentSummaries(server.shared(connections.agents_of))
    return MetricsHandler(summaries, server.reader, server.clock).endpoints()
