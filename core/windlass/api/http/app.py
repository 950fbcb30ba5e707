"""The Falcon application: request lifetime, route timeouts, and errors as Status objects.

docs/decisions/0010 explains which parts of a request bypass Falcon.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from typing import Any

import falcon
import falcon.asgi
import falcon.media
import falcon.routing
import orjson

from windlass.aio.turns import Turns, take_turns
from windlass.api.config import ApiConfig
from windlass.api.http.connection import Connection
from windlass.api.http.context import APP
from windlass.api.http.errors import handle_error
from windlass.api.http.media import MediaRequest
from windlass.api.http.parsed_bodies import ParsedBodies
from windlass.api.http.paths import parse_path
from windlass.api.http.response import JSON
from windlass.api.http.streams import NO_WEBSOCKET, Handshake
from windlass.errors import BadRequestError
from windlass.serving.links import link_of

Responder = Callable[..., Awaitable[None]]


class ApiApp(falcon.asgi.App[MediaRequest, falcon.asgi.Response]):
    """Serves HTTP requests, and WebSocket handshakes as GET requests, through the same middleware and routes."""

    def __init__(self, config: ApiConfig, middleware: Iterable[Any], turns: Turns) -> None:
        router = _Router(config.request_timeout_seconds)
        super().__init__(request_type=MediaRequest, middleware=middleware, router=router)
        self.prefixes: set[str] = set()
        """The first path segment of every route."""
        self.turns = turns
        self.parsed_bodies = ParsedBodies()
        self._max_body_bytes = config.max_body_bytes
        dumps = partial(orjson.dumps, option=orjson.OPT_NON_STR_KEYS)
        self.resp_options.media_handlers[JSON] = falcon.media.JSONHandler(dumps=dumps)
        self.add_error_handler(Exception, handle_error)
        self.add_error_handler(falcon.HTTPError, handle_error)

    def add_route(self, uri_template: str, resource: object, **kwargs: Any) -> None:
        """Add a route. `run(responder, req, resp, **fields)`, if given, replaces the default timeout wrapper."""
        super().add_route(uri_template, resource, **kwargs)
        self.prefixes.add(uri_template.split("/")[1])

    async def __call__(self, scope: dict[str, Any], receive: Any, send: Any) -> None:  # type: ignore[override]
        """Serve one request. Release what it holds even if it is cancelled, when Falcon runs no more middleware."""
        if scope["type"] == "http":
            connection = Connection(receive, send, self._max_body_bytes)
        elif scope["type"] == "websocket":
            handshake = Handshake(scope, receive, send)
            await handshake.peer.connect()
            scope = handshake.scope
            connection = handshake.connection
            send = handshake.send
        else:
            await super().__call__(scope, receive, send)
            return
        scope[APP] = self
        work = super().__call__(scope, connection, send)
        link = link_of(scope)
        takes_turns = link is None or not link.is_exempt or link.is_paced
        try:
            await (take_turns(work, self.turns) if takes_turns else work)
        finally:
            del connection.send  # that of a handshake refers to the connection, which would be a cycle
            connection.occupy(None)
            if connection.reservation is not None:
                self.parsed_bodies.release(*connection.reservation)
            if connection.ticket is not None:
                connection.ticket.close()
            on_end = connection.on_end
            if on_end is not None:
                connection.on_end = None  # it refers to the request, which would be a cycle
                on_end()
            if connection.on_close is not None:
                await connection.on_close()


class _Router(falcon.routing.CompiledRouter):
    """Adds the request timeout to every responder, serves HEAD with `on_get`, and rejects WebSocket handshakes."""

    def __init__(self, timeout_seconds: float) -> None:
        super().__init__()
        self._timeout_seconds = timeout_seconds
        self._resources = {("", "")}

    def add_route(self, uri_template: str, resource: object, **kwargs: Any) -> None:
        """Add a route. If it is a resource path, its group and resource must not be fields."""
        super().add_route(uri_template, resource, **kwargs)
        if uri_template.startswith(("/api/", "/apis/")):
            path = parse_path(uri_template.encode())
            self._resources.add((path.group, path.plural))

    def find(self, uri: str, req: Any = None) -> Any:
        """Return the route of a path. Most resources have none, and go to the sink without a search."""
        if req is not None and (req.parsed_path.group, req.parsed_path.plural) not in self._resources:
            return None
        return super().find(uri, req)

    def map_http_methods(self, resource: object, **kwargs: Any) -> Any:
        """Return the resource's responders by HTTP method."""
        found: dict[str, Any] = super().map_http_methods(resource, **kwargs)
        responders = {method: partial(kwargs.get("run", self._run), responder) for method, responder in found.items()}
        if "GET" in responders:
            responders.setdefault("HEAD", responders["GET"])
        return responders | {"WEBSOCKET": _reject_websocket}

    async def _run(self, responder: Responder, /, *args: Any, **params: Any) -> None:
        async with asyncio.timeout(self._timeout_seconds):
            await responder(*args, **params)


async def _reject_websocket(*_args: Any, **_params: Any) -> None:
    raise BadRequestError(NO_WEBSOCKET)
