"""Serves each `healthCheckNodePort`, from which external load balancers learn whether this node has endpoints."""

import asyncio
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from windlass import ObjView
from windlass.plugin.interfaces.proxy import ServiceKey

if TYPE_CHECKING:  # aiohttp is imported where there is something to serve
    from aiohttp import web

    from windlass.client import Informer

Report = Callable[[ObjView, str], None]
"""Records a Warning event on a Service whose health check port cannot be served."""
RETRY_SECONDS = 15.0
RESPONSE = """{{
\t"service": {{
\t\t"namespace": "{}",
\t\t"name": "{}"
\t}},
\t"localEndpoints": {},
\t"serviceProxyHealthy": {}
}}"""


def health_port(service: ObjView) -> int:
    """Return the port of a Service's health check; 0 when it has none. Pure."""
    spec = service["spec"]
    wanted = spec.get("type") == "LoadBalancer" and spec.get("externalTrafficPolicy") == "Local"
    return int(spec.get("healthCheckNodePort") or 0) if wanted else 0


def count_local(slices: Sequence[ObjView], node_name: str) -> int:
    """Return how many ready endpoints a node has. Pure."""
    return len(
        {
            endpoint["addresses"][0]
            for endpoint_slice in slices
            for endpoint in endpoint_slice.get("endpoints") or ()
            if endpoint.get("nodeName") == node_name and (endpoint.get("conditions") or {}).get("ready") is not False
        }
    )


class HealthChecks:
    """Listens on the Services' health check ports, and responds as kube-proxy does."""

    def __init__(
        self, informers: tuple[Informer, Informer], node_name: str, *, is_healthy: Callable[[], bool], report: Report
    ) -> None:
        """Keep the sources of the health checks.

        `informers` has Services and EndpointSlices, the latter with the index `service`. `is_healthy` returns whether
        the proxy works.
        """
        self._services, self._slices = informers
        self._node_name = node_name
        self._is_healthy = is_healthy
        self._report = report
        self._runner: web.ServerRunner | None = None
        self._sites: dict[int, web.TCPSite] = {}
        self._owners: dict[int, ServiceKey] = {}
        self._changes: asyncio.Queue[tuple[ServiceKey, int, int]] = asyncio.Queue()
        self._services.on_event(self._on_service)

    def _on_service(self, _event_type: str, old: ObjView | None, new: ObjView | None) -> None:
        service = new or old
        before, now = (health_port(version) if version is not None else 0 for version in (old, new))
        if service is not None and before != now:
            self._changes.put_nowait(((service["metadata"]["namespace"], service["metadata"]["name"]), before, now))

    async def run(self) -> None:
        """Serve until cancelled."""
        try:
            while True:
                key, before, now = await self._changes.get()
                if self._owners.get(before) == key:
                    await self._close(before)
                if now:
                    await self._listen(now, key)
        finally:
            if self._runner is not None:
                await self._runner.cleanup()

    async def _close(self, port: int) -> None:
        del self._owners[port]
        await self._sites.pop(port).stop()

    async def _listen(self, port: int, key: ServiceKey) -> None:
        from aiohttp import web  # noqa: PLC0415 - see above

        service = self._services.get(*key)
        if service is None or health_port(service) != port or self._owners.get(port) == key:
            return  # a later change is in the queue
        if self._runner is None:
            self._runner = web.ServerRunner(web.Server(self._respond), shutdown_timeout=1)
            await self._runner.setup()
        if port in self._owners:  # its former Service was deleted, and that event is still queued
            await self._close(port)
        site = web.TCPSite(self._runner, None, port)
        try:
            await site.start()
        except OSError as error:
            name = "/".join(key)
            self._report(
                service, f'node {self._node_name} failed to start healthcheck "{name}" on port {port}: {error}'
            )
            asyncio.get_running_loop().call_later(RETRY_SECONDS, self._changes.put_nowait, (key, 0, port))
            return
        self._sites[port] = site
        self._owners[port] = key

    async def _respond(self, request: web.BaseRequest) -> web.Response:
        from aiohttp import web  # noqa: PLC0415 - see above

        assert request.transport is not None
        port = request.transport.get_extra_info("sockname")[1]
        namespace, name = self._owners.get(port, ("", ""))
        count = count_local(self._slices.by_index("service", f"{namespace}/{name}"), self._node_name)
        healthy = self._is_healthy()
        return web.Response(
            status=200 if count and healthy else 503,
            text=RESPONSE.format(namespace, name, count, "true" if healthy else "false"),
            content_type="application/json",
            headers={"X-Content-Type-Options": "nosniff", "X-Load-Balancing-Endpoint-Weight": str(count)},
        )
