"""API aggregation: forwards requests for the group versions that APIServices assign to other servers.

An APIService cannot take over a group version that this server serves. Requests go to an endpoint of the Service with
the caller's identity. `api_services.py` checks the availability of those servers.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, NamedTuple

import falcon.asgi

from windlass.api.config import ApiConfig
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import Response
from windlass.api.http.streams import respond
from windlass.apimachinery.scheme import KindDefinition, Scheme
from windlass.apimachinery.types import ObjView
from windlass.apiserver.context import Server
from windlass.errors import UnavailableError
from windlass.plugin.apiserver import RemoteVersion
from windlass.registry.backend import CacheReader
from windlass.store.cache.watchcache import WatchCache
from windlass_api.aggregation.front_proxy import identity_headers, tls_context
from windlass_api.connections.reverse_proxy import ProxyTarget, ReverseProxy
from windlass_api.service_address import ServiceError, address_of, certified_name
from windlass_kinds.apiextensions.custom import version_rank
from windlass_kinds.apiregistration.v1 import API_SERVICES, is_valid_api_service

GroupVersion = tuple[str, str]
OPENAPI = "/openapi/v3"


class Availability(NamedTuple):
    """The result of the last check of an APIService. `resources` and `openapi` are as in `RemoteVersion`."""

    reason: str
    message: str
    resources: Sequence[dict[str, Any]] | None = None
    openapi: str = ""


class Aggregation:
    """Middleware that forwards requests to aggregated API servers, and the `KindSource` that lists them.

    `virtual` are the kinds that are served locally but are not in the scheme.
    """

    def __init__(self, scheme: Scheme, cache: WatchCache, config: ApiConfig, virtual: Sequence[KindDefinition]) -> None:
        self._scheme = scheme
        self._reader = CacheReader(cache, scheme)
        self._registered = cache.kind_cache(API_SERVICES)
        self._front_proxy = config.front_proxy
        self._proxy = ReverseProxy(config.proxy_idle_seconds)
        self._timeout_seconds = config.request_timeout_seconds
        self._virtual = virtual
        self._seen = (-1, -1)
        self._remote: dict[GroupVersion, ObjView] = {}
        self._availability: dict[GroupVersion, Availability] = {}
        self.check: Callable[[ObjView], Awaitable[Availability]] | None = None
        """The controller's check of an APIService, for a request that arrives before the controller's next pass."""

    def remote(self) -> Mapping[GroupVersion, ObjView]:
        """Return the APIServices of remote group versions."""
        seen = (self._registered.changes, self._scheme.revision)
        if seen != self._seen:
            self._seen = seen
            self._remote = self._find_remote()
            self._availability = {key: found for key, found in self._availability.items() if key in self._remote}
        return self._remote

    def _find_remote(self) -> dict[GroupVersion, ObjView]:
        local = {(kind.group, kind.version) for kind in (*self._scheme, *self._virtual)}
        remote: dict[GroupVersion, ObjView] = {}
        for cached in self._registered.select():
            service = cached.bare
            if not is_valid_api_service(service) or not service["spec"].get("service"):
                continue
            key = (service["spec"]["group"], service["spec"]["version"])
            if key not in local:
                remote[key] = service
        return remote

    def record(self, key: GroupVersion, availability: Availability) -> None:
        """Record the result of a check."""
        if key in self.remote():
            self._availability[key] = availability

    async def process_request(self, req: ApiRequest, resp: falcon.asgi.Response) -> None:
        """Forward a request for a remote group version. Raises 503 at once while its server is known to be down."""
        remote = self.remote()
        if not remote:
            return
        parts = req.path.removeprefix(OPENAPI).split("/", 4)
        key = (parts[2], parts[3]) if len(parts) > 3 and parts[1] == "apis" else ("", "")
        if key not in remote:
            return
        if key not in self._availability and self.check is not None:
            # A client that has used a version expects it in discovery, which has it only after a check.
            self.record(key, await self.check(remote[key]))
        found = self._availability.get(key)
        if found is not None and found.resources is None:
            raise UnavailableError(f"the server of {'/'.join(key)} is not available: {found.reason}: {found.message}")
        async with asyncio.timeout(self._timeout_seconds if req.needs_timeout else None):
            respond(req, resp, await self.forward(remote[key], req))
        resp.complete = True

    async def forward(self, service: ObjView, request: ApiRequest) -> Response:
        """Forward a request to an APIService's server. Raises 503."""
        reference = service["spec"]["service"]
        try:
            origin = f"https://{address_of(reference, self._reader)}"
        except ServiceError as error:
            raise UnavailableError(str(error)) from error
        target = ProxyTarget(
            origin,
            request.raw_path.decode("latin-1"),
            request.scope.get("query_string", b"").decode("latin-1"),
            tls_context(service["spec"], self._front_proxy),
            identity_headers(request.context.user),
            certified_name(reference),
        )
        return await self._proxy.forward(request, target)

    def remote_versions(self) -> list[RemoteVersion]:
        """Return the remote group versions for discovery, in order of priority."""
        specs = [service["spec"] for service in self.remote().values()]
        highest: dict[str, int] = {}
        for spec in specs:
            highest[spec["group"]] = max(highest.get(spec["group"], 0), spec["groupPriorityMinimum"])
        specs.sort(key=lambda spec: (spec["versionPriority"], version_rank(spec["version"])), reverse=True)
        specs.sort(key=lambda spec: (-highest[spec["group"]], spec["group"]))
        return [self._described((spec["group"], spec["version"])) for spec in specs]

    def _described(self, key: GroupVersion) -> RemoteVersion:
        checked = self._availability.get(key)
        return RemoteVersion(*key) if checked is None else RemoteVersion(*key, checked.resources, checked.openapi)


def aggregation_of(server: Server) -> Aggregation:
    """Return the instance that the kind source, the middleware and the controller share."""
    return server.shared(_build)


def _build(server: Server) -> Aggregation:
    return Aggregation(server.backend.scheme, server.backend.cache, server.settings, server.endpoints.kinds)
