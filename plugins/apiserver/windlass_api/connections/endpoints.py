"""Attaches the connection handlers to the kinds that list their subresources, and describes them for OpenAPI."""

from windlass.api.resources.endpoints import Handle, RawSubresource, kinds_with
from windlass.apimachinery.subresources import Connect, Description
from windlass.apiserver.context import Server
from windlass_api.connections.agents import AgentConnections
from windlass_api.connections.connect_options import options_kind
from windlass_api.connections.container_logs import AgentLogBackend, LogHandler
from windlass_api.connections.sockets import SocketsHandler
from windlass_api.connections.streaming import StreamingHandler
from windlass_api.connections.subresource import ProxyHandler

STREAM_METHODS = ("get", "post")
STREAM_PARAMETERS = (
    ("container", "string", "Name of the container; the only one by default."),
    ("stdin", "boolean", "Send standard input."),
    ("stdout", "boolean", "Receive standard output."),
    ("stderr", "boolean", "Receive standard error."),
    ("tty", "boolean", "Use a terminal."),
)
COMMAND = ("command", "string", "One word of the command; given once for each.")
PORTS = ("ports", "integer", "Ports to forward, for clients that use channels.")
PROXY = Connect(("get", "put", "post", "delete", "options", "head", "patch"))
PROXY_VERBS = ("create", "delete", "get", "patch", "update")


def agents_of(server: Server) -> AgentConnections:
    """Return connections to the host agents, which close when the server stops. Pass this to `server.shared`."""
    agents = AgentConnections(server.settings)
    server.app.add_middleware(agents)
    return agents


def _streaming(server: Server) -> StreamingHandler:
    return StreamingHandler(server.shared(agents_of), server.reader, server.settings)


def log(server: Server) -> list[RawSubresource]:
    """Return `log` for each kind that lists it."""
    handlers = {"get": LogHandler(AgentLogBackend(server.shared(agents_of)), server.reader).handle}
    return [RawSubresource(kind.resource, "log", handlers) for kind in kinds_with(server.backend.scheme, "log")]


def sockets(server: Server) -> list[RawSubresource]:
    """Return `pods/sockets`, which discovery omits."""
    handlers = {"get": SocketsHandler(server.shared(agents_of), server.reader).handle}
    pods = server.backend.scheme.by_kind("v1", "Pod")
    return [] if pods is None else [RawSubresource(pods.resource, "sockets", handlers, hidden=True)]


def execute(server: Server) -> list[RawSubresource]:
    """Return `exec` for each kind that lists it."""
    return _stream(server, "exec", _streaming(server).exec, Connect(STREAM_METHODS, (COMMAND, *STREAM_PARAMETERS)))


def attach(server: Server) -> list[RawSubresource]:
    """Return `attach` for each kind that lists it."""
    return _stream(server, "attach", _streaming(server).attach, Connect(STREAM_METHODS, STREAM_PARAMETERS))


def port_forward(server: Server) -> list[RawSubresource]:
    """Return `portforward` for each kind that lists it."""
    return _stream(server, "portforward", _streaming(server).port_forward, Connect(STREAM_METHODS, (PORTS,)))


def _stream(server: Server, name: str, handle: Handle, connect: Connect) -> list[RawSubresource]:
    """Discovery lists `get` as Kubernetes does, but the server authorizes and dispatches a GET as `create`."""
    description = Description(("create", "get"), ("", "v1", options_kind("Pod", name)), connect=connect)
    parents = kinds_with(server.backend.scheme, name)
    return [RawSubresource(kind.resource, name, {"create": handle}, description=description) for kind in parents]


def proxy(server: Server) -> list[RawSubresource]:
    """Return `proxy` for each kind that lists it."""
    handlers = dict.fromkeys(PROXY_VERBS, ProxyHandler(server.shared(agents_of), server.reader, server.settings).handle)
    found = []
    for kind in kinds_with(server.backend.scheme, "proxy"):
        description = Description(PROXY_VERBS, ("", "v1", options_kind(kind.kind, "proxy")), connect=PROXY)
        found.append(RawSubresource(kind.resource, "proxy", handlers, description=description))
    return found
