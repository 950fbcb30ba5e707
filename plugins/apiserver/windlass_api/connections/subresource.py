"""The `proxy` subresource of pods, services and nodes, for HTTP and WebSockets."""

import asyncio
import random
import socket
from urllib.parse import quote, unquote, urlsplit

from windlass.api.config import ApiConfig
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, Response, Upgraded, warning_headers
from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import ObjView
from windlass.errors import BadRequestError, UnavailableError
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.registry.registry import Registry
from windlass_api.connections.agents import AgentConnections, agent_port, agent_url
from windlass_api.connections.connect_options import admitted_options
from windlass_api.connections.reverse_proxy import ProxyTarget, ReverseProxy
from windlass_api.connections.rules import ProxyName, parse_name, pod_origin, service_origins
from windlass_api.service_address import is_simulated

SLICES = "endpointslices.discovery.k8s.io"
SERVICE_LABEL = "kubernetes.io/service-name"
log = get_logger(__name__)


class ProxyHandler:
    """Serves the proxy subresources."""

    def __init__(self, agents: AgentConnections, reader: ObjectReader, config: ApiConfig) -> None:
        self._agents = agents
        self._reader = reader
        self._stores = config.store_authorities
        self._proxy = ReverseProxy(config.proxy_idle_seconds)

    async def handle(self, request: ApiRequest, registry: Registry) -> Response:
        """Forward a request. The body is streamed without a size limit; the backend applies its own."""
        options = await admitted_options(request, registry)
        tail = request.parsed_path.tail
        admitted = options.get("path") or ""
        if admitted != unquote(tail):  # a webhook has changed it
            tail = "/" + quote(admitted.removeprefix("/"))
        response = await self._forward(request, registry, tail or "/")
        if not isinstance(response, Upgraded):
            response.headers += warning_headers(request.warnings)
        return response

    async def _forward(self, request: ApiRequest, registry: Registry, path: str) -> Response:
        target = parse_name(request.parsed_path.name)
        obj: ObjView = (await registry.get(request.parsed_path.namespace, target.name)).obj
        if not request.parsed_path.tail and request.method in ("GET", "HEAD") and not request.is_websocket:
            return _with_slash(request)
        prefix = quote(request.parsed_path.text.removesuffix(request.parsed_path.tail), safe="/:")
        query = request.scope.get("query_string", b"").decode("latin-1")
        if request.parsed_path.plural == "nodes":
            if target.port not in ("", str(agent_port(obj))):
                raise BadRequestError(f"port {target.port} of node {target.name} is not the port of its host agent")
            return await self._proxy.forward(
                request, ProxyTarget(agent_url(obj), path, query, self._agents.tls(), prefix=prefix)
            )
        if request.parsed_path.plural == "pods" and is_simulated(obj, self._reader):
            raise UnavailableError(f"pod {target.name} is simulated, so nothing listens on its address")
        try:
            origin = (
                pod_origin(obj, target) if request.parsed_path.plural == "pods" else self._service_origin(obj, target)
            )
            await self._reject_store_address(origin)
        except BadRequestError as error:
            log.warning("proxy_target_rejected", path=request.path, user=request.context.user.name, error=error.message)
            raise
        # As in Kubernetes, a pod's certificate is not verified.
        return await self._proxy.forward(request, ProxyTarget(origin, path, query, tls=False, prefix=prefix))

    def _service_origin(self, service: ObjView, target: ProxyName) -> str:
        namespace = service["metadata"]["namespace"]
        slices = [
            piece
            for piece in self._reader.list(SLICES, namespace)
            if labels_of(piece).get(SERVICE_LABEL) == target.name
        ]
        return random.choice(service_origins(service, slices, target, self._is_pod))  # noqa: S311 - no secret

    def _is_pod(self, reference: ObjView | None, address: str) -> bool:
        """Return whether an endpoint's address belongs to the pod that it refers to, and that pod is not simulated."""
        if reference is None or reference.get("kind") != "Pod":
            return False
        pod = self._reader.get("pods", reference.get("namespace") or "", reference.get("name") or "")
        if pod is None or is_simulated(pod, self._reader):
            return False
        pod_ips = (pod.get("status") or {}).get("podIPs") or ()
        return any(entry["ip"] == address for entry in pod_ips)

    async def _reject_store_address(self, origin: str) -> None:
        """Raise 400 if the target is the store's address and port, which a host-network pod can share."""
        if not self._stores:
            return
        where = urlsplit(origin)
        port = where.port or (443 if where.scheme == "https" else 80)
        for authority in self._stores:
            host, _, number = authority.rpartition(":")
            if number == str(port) and where.hostname in await _addresses(host.strip("[]")):
                raise BadRequestError("address not allowed")


async def _addresses(host: str) -> set[str]:
    """Return the current addresses of a host, or none if its name does not resolve."""
    try:
        found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError:
        return set()
    return {str(socket_address[0]) for *_, socket_address in found}


def _with_slash(request: ApiRequest) -> ApiResponse:
    """Redirect a bare GET to the same path with a trailing slash, so that relative links work."""
    query = request.scope.get("query_string", b"").decode("latin-1")
    location = request.raw_path.decode("latin-1") + "/" + (f"?{query}" if query else "")
    return ApiResponse(b"", 301, "text/plain; charset=utf-8", [("location", location)])
