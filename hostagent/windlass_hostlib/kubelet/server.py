"""A gRPC server for unary methods."""

import socket
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

from grpclib.const import Cardinality, Handler, Status
from grpclib.exceptions import GRPCError
from grpclib.server import Server

from windlass import WindlassError
from windlass_hostlib.grpc_calls import limit_messages, receive
from windlass_hostlib.kubelet.calls import MAX_MESSAGE_BYTES, Methods

Handle = Callable[[Any], Awaitable[Mapping[str, Any]]]


class _Service:
    def __init__(self, methods: Methods, handlers: Mapping[str, Handle]) -> None:
        self._routes = {}
        for method, handle in handlers.items():
            service, request, response = methods[method]
            respond = partial(_respond, handle, response.pb())
            self._routes[f"/{service}/{method}"] = Handler(
                respond, Cardinality.UNARY_UNARY, request.pb(), response.pb()
            )

    def __mapping__(self) -> dict[str, Handler]:
        return self._routes


async def _respond(handle: Handle, response_type: Any, stream: Any) -> None:
    limit_messages(stream, MAX_MESSAGE_BYTES)
    try:
        request = await receive(stream)
        if request is None:
            raise GRPCError(Status.INVALID_ARGUMENT, "the call has no request")
        fields = await handle(request)
    except WindlassError as error:
        raise GRPCError(Status.UNKNOWN, str(error)) from error  # the kubelet's errors have no code either
    await stream.send_message(response_type(**fields))


async def start_server(listener: socket.socket, methods: Methods, handlers: Mapping[str, Handle]) -> Server:
    """Serve the handlers on a socket, until the result is closed."""
    server = Server([_Service(methods, handlers)])
    await server.start(sock=listener)
    return server
