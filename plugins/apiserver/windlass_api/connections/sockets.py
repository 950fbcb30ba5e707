"""`pods/{name}/sockets`: the TCP sockets that listen in a pod.

Kubernetes has no such subresource, so discovery omits it.
"""

from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse
from windlass.errors import BadRequestError
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.registry.registry import Registry
from windlass_api.connections.agents import AgentConnections

MAX_BYTES = 256 * 1024


class SocketsHandler:
    """Passes the request to the pod's host agent."""

    def __init__(self, agents: AgentConnections, reader: ObjectReader) -> None:
        self._agents = agents
        self._reader = reader

    async def handle(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        """Return the agent's response. Raises 400 for a pod without a node or a network namespace."""
        namespace = request.parsed_path.namespace
        name = request.parsed_path.name
        pod = (await registry.get(namespace, name)).obj
        node = self._reader.get("nodes", "", pod["spec"].get("nodeName") or "")
        if node is None:
            raise BadRequestError(f"pod {name} is not on a node")
        body = b""
        async with self._agents.get(node, ("sockets", namespace, name), {}) as response:
            while chunk := await response.content.read(MAX_BYTES - len(body)):
                body += chunk
        return ApiResponse(body)
