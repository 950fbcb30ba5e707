"""Adds the plugins' routes and middleware to the application, and contains the failures of third-party ones.

Third-party code runs on the event loop, as in any Falcon application. Each call has a timeout, and an unexpected
exception is logged, counted and reported under the plugin's name.
"""

import inspect
import traceback
from collections.abc import AsyncIterable, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cache, partial
from types import MethodType, SimpleNamespace
from typing import Any

import falcon
import falcon.asgi

from windlass.aio.escapes import contained, describe, original
from windlass.api.http.app import ApiApp
from windlass.api.http.errors import as_api_error, handle_error
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import SendChunk, Stream
from windlass.api.http.streams import respond
from windlass.apiserver.context import Server
from windlass.boundary.calls import Errors, PluginCallError
from windlass.errors import ApiError, InvalidError, PluginError, RequestTimeoutError
from windlass.logs import get_logger
from windlass.plugin import hookspecs
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.isolation.guarding import PluginCalls
from windlass.plugin.loading.manager import Owned
from windlass.plugin.loading.records import PluginRecord
from windlass.plugin.loading.reserved import OVERRIDDEN, is_reserved, override_warning
from windlass.plugin.registration import DriverRegistration
from windlass.serving.links import StreamAbortedError

MIDDLEWARE_METHODS = ("process_request", "process_resource", "process_response", "process_startup", "process_shutdown")
UNSUPPORTED = {
    "process_request_ws": "a WebSocket handshake passes through process_request, with req.is_websocket set",
    "process_resource_ws": "a WebSocket handshake passes through process_resource, with req.is_websocket set",
    "on_websocket": "stream with resp.sse or resp.stream instead",
}
HTTP_ERRORS = Errors(expected=(ApiError, falcon.HTTPError, falcon.HTTPStatus))
Call = Callable[..., Awaitable[None]]
Guard = Callable[[Any, PluginCalls], Any]
log = get_logger(__name__)


class Extensions:
    """Builds what plugins register."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._plugins = server.plugins
        self._boundary_of = cache(server.plugins.calls_of)
        self._request_timeout_seconds = server.settings.request_timeout_seconds
        self.resources: frozenset[tuple[str, str, str]] = frozenset()
        """The served resources that are not custom resources."""

    def build_all(self, hook: Callable[[], Sequence[Any]], guard: Guard | None = None) -> list[Owned[Any]]:
        """Build the registrations of a hook in call order, without those that return None. Raises PluginError.

        `guard` replaces what a third party has built with an object that contains its failures.
        """
        found = []
        for owned in self._plugins.drivers(hook).values():
            with self.building(hook, owned.owner):
                built = self._build(hook, owned)
                if built is None:
                    continue
                if guard is not None and self._plugins.records[owned.owner].is_third_party:
                    built = guard(built, self._plugins.calls_of(owned.owner))
                found.append(Owned(owned.owner, built))
                self._plugins.note_in_use(hook, [owned])
        return found

    def _build(self, hook: Callable[[], Sequence[Any]], owned: Owned[Any]) -> Any:
        server = self._server
        if isinstance(owned.value, ServerRegistration):
            return owned.value.build(replace(server, config=self._plugins.section(owned.owner)))
        shared = {"metrics": server.metrics, "resources": self.resources, "clock": server.clock}
        return self._plugins.build(hook, owned, shared)

    def add_middleware(self, app: ApiApp) -> None:
        """Append authentication, authorization and the plugins' middleware in call order. Raises PluginError.

        Built-in middleware that sets `precedes_authorization` runs between the first two.
        """
        app.add_error_handler(Exception, self._handle_error)
        early: list[Any] = []
        late: list[Any] = []
        for owned in self.build_all(hookspecs.register_middleware, self._guard_middleware):
            position = early if getattr(owned.value, "precedes_authorization", False) else late
            position.append(owned.value)
        app.add_middleware([self._server.authentication, *early, self._server.authorization, *late])

    def add_routes(self, app: ApiApp) -> None:
        """Add the plugins' routes. Call it after the server's own routes are in place. Raises PluginError.

        A first path segment belongs to one registration, so that no route can shadow another, or fall under an
        authorization rule that was written for another. Third parties come before the built-ins without a reserved
        name.
        """
        owners = dict.fromkeys(app.prefixes, "the API server")
        found = self._plugins.drivers(hookspecs.register_routes).values()
        third_parties: dict[str, PluginRecord] = {}
        for owned in sorted(found, key=self._claiming_order):
            record = self._plugins.records[owned.owner]
            with self.building(hookspecs.register_routes, owned.owner):
                built = self._build(hookspecs.register_routes, owned)
                if not record.is_third_party:
                    taken = third_parties.keys() & map(_prefix, built or ())
                    if taken:
                        record.disabled[f"routes/{owned.value.name}"] = OVERRIDDEN
                        for prefix in taken:
                            third_parties[prefix].warn(override_warning(f"the route /{prefix}"))
                        continue
                routes = _checked_routes({} if built is None else built, owners)
                for template, resource, suffix in routes:
                    run = partial(self._run_responder, owned.owner, getattr(resource, "is_long_running", False))
                    app.add_route(template, resource, suffix=suffix, run=run)
                    owners[_prefix(template)] = f"plugin {owned.owner}"
                    if challenge := getattr(resource, "process_unauthorized", None):
                        guarded = partial(self._run_middleware, owned.owner, "process_unauthorized", challenge)
                        self._server.authentication.challenges[_prefix(template)] = guarded
                    if record.is_third_party:
                        third_parties[_prefix(template)] = record
                    self._plugins.note_in_use(hookspecs.register_routes, [owned])
                if all(getattr(resource, "authorizes_requests", False) for _, resource, _ in routes):
                    self._server.authorization.delegated += tuple({f"/{_prefix(route[0])}/" for route in routes})

    def add_sink(self, app: ApiApp, sink: Call) -> None:
        """Add the responder of resource paths. A third party's schema runs its checks there, outside any guard."""

        async def contained_sink(req: ApiRequest, resp: falcon.asgi.Response, **fields: Any) -> None:
            with contained():
                await sink(req, resp, **fields)

        chosen: Any = contained_sink if self._plugins.has_third_parties else sink
        app.add_sink(chosen)

    def _claiming_order(self, owned: Owned[DriverRegistration]) -> int:
        if self._plugins.records[owned.owner].is_third_party:
            return 1
        return 0 if is_reserved("routes", owned.value.name) else 2

    async def _handle_error(self, req: ApiRequest, resp: falcon.asgi.Response, error: Exception, params: Any) -> None:
        """Name the plugin whose code raised an unexpected exception outside any guard.

        A schema's check or a store can raise one.
        """
        if not isinstance(error, ApiError | falcon.HTTPError) and as_api_error(error).code == 500:
            cause = original(error)
            for frame, _ in reversed(list(traceback.walk_tb(cause.__traceback__))):
                if plugin := self._plugins.owner_of(frame.f_globals.get("__name__", "")):
                    name = frame.f_code.co_qualname
                    error = self._plugins.calls_of(plugin).failure(name, f"{name} raised {type(cause).__name__}", error)
                    break
        elif isinstance(error, InvalidError):
            self._record_schema_failures(error)
        await handle_error(req, resp, error, params)
        if resp.status_code == 401:
            edit = self._server.authentication.challenges.get(_prefix(req.path))
            if edit:
                await edit(req, resp)

    def _record_schema_failures(self, error: InvalidError) -> None:
        """Record the exceptions of a third party's validators, which the decoder has turned into field errors."""
        name = f"kinds/{error.details.kind}"
        plugin = self._plugins.built.get(name)
        if plugin and self._plugins.records[plugin].is_third_party:
            for cause in error.details.causes:
                if cause.reason == "InternalError":
                    reason = cause.message.removeprefix("Internal error: ")
                    self._boundary_of(plugin).record(f"{name} schema", f"{name} schema: {reason}")

    @contextmanager
    def building(self, hook: Callable[[], object], plugin: str) -> Iterator[None]:
        """Record an exception as the plugin's failure, and raise PluginError unless the plugin may be skipped."""
        try:
            with contained():
                yield
        except Exception as error:
            cause = str(error) if isinstance(error, PluginError) else describe(error)
            record = self._plugins.records[plugin]
            record.fail(f"{hook.__name__}: {cause}", breaks_contract=True)
            may_skip = record.is_third_party and plugin not in self._plugins.config.required
            if self._plugins.config.on_contract_error == "fail" or not may_skip:
                raise PluginError(record.describe()) from error
            log.warning("plugin_skipped", plugin=plugin, reason=record.reason)

    def _guard_middleware(self, middleware: object, calls: PluginCalls) -> Any:
        _check_supported(middleware)
        guarded = {}
        for name in MIDDLEWARE_METHODS:
            method = getattr(middleware, f"{name}_async", None) or getattr(middleware, name, None)
            if method is None:
                continue
            if not inspect.iscoroutinefunction(method):
                raise PluginError(f"{type(middleware).__name__}.{name} must be `async def`")
            run = partial(self._run_middleware, calls.name, name)
            guarded[name] = MethodType(run, method)  # Falcon needs bound methods
        if not guarded:
            raise PluginError(f"{type(middleware).__name__} has none of the methods {', '.join(MIDDLEWARE_METHODS)}")
        return SimpleNamespace(**guarded)

    async def _run_middleware(self, plugin: str, name: str, method: Call, *arguments: Any) -> None:
        try:
            await self.call(plugin, name, partial(method, *arguments), self._plugins.config.deadline_seconds)
        except PluginCallError:
            # By `process_response` a write is committed, and an error response would hide that from the client.
            if name not in ("process_response", "process_shutdown", "process_unauthorized"):
                raise

    async def _run_responder(
        self,
        plugin: str,
        is_long_running: bool,  # noqa: FBT001 - keywords are the template's fields
        responder: Call,
        req: ApiRequest,
        resp: falcon.asgi.Response,
        /,
        **fields: Any,
    ) -> None:
        async def call() -> None:
            await responder(req, resp, **fields)
            await resp.render_body()  # Falcon would serialize `resp.media` later, outside this guard

        seconds = None if is_long_running else self._request_timeout_seconds
        if is_long_running and req.connection.ticket is not None:
            req.connection.ticket.release_seat()
        await self.call(plugin, f"on_{req.method.lower()}", call, seconds, is_responder=True)
        # Falcon keeps iterating after the client has left. As a Stream, the iterator is cancelled at that moment.
        if isinstance(resp.sse, AsyncIterable):
            events = resp.sse
            resp.sse = None
            respond(req, resp, self.stream(plugin, events, resp.status_code, "text/event-stream"))
        elif isinstance(resp.stream, AsyncIterable) and not hasattr(resp.stream, "read"):
            chunks = resp.stream
            resp.stream = None
            respond(req, resp, self.stream(plugin, chunks, resp.status_code, resp.content_type or falcon.MEDIA_JSON))

    def stream(self, plugin: str, items: AsyncIterable[Any], status: int, content_type: str) -> Stream:
        """Return the response that sends a plugin's bytes or server-sent events."""

        async def forward(send: SendChunk) -> None:
            async for item in items:
                await send(item if isinstance(item, bytes) else (item or falcon.asgi.SSEvent()).serialize())

        async def run(send: SendChunk) -> None:
            try:
                await self.call(plugin, "stream", partial(forward, send), None)
            except Exception as error:
                raise StreamAbortedError(str(error)) from error

        return Stream(run, content_type, close=getattr(items, "aclose", None), status=status)

    async def call[T](
        self,
        plugin: str,
        name: str,
        call: Callable[[], Awaitable[T]],
        seconds: float | None,
        *,
        is_responder: bool = False,
    ) -> T:
        """Await a plugin's code. The errors that it raises on purpose pass through; all others name the plugin."""
        running = self._boundary_of(plugin).guard(name, HTTP_ERRORS)
        try:
            with running:
                return await running.within(seconds, call())
        except PluginCallError as error:
            if is_responder and running.has_timed_out:
                raise RequestTimeoutError(str(error)) from error
            raise


def _prefix(template: str) -> str:
    return template.split("/")[1]


def _checked_routes(built: Any, owners: Mapping[str, str]) -> list[tuple[str, object, str | None]]:
    """Return (template, resource, suffix) of each route. Raises if any is invalid, so that none is added."""
    if not isinstance(built, Mapping):
        raise PluginError(f"build must return a mapping of URI templates to resources, not {type(built).__name__}")
    routes = []
    trial = falcon.asgi.App()
    for template, value in built.items():
        resource, suffix = value if isinstance(value, tuple) else (value, None)
        trial.add_route(template, resource, suffix=suffix)
        _check_supported(resource)
        prefix = _prefix(template)
        if "{" in prefix:
            raise PluginError(f"route {template} must start with a fixed segment, such as /my-plugin")
        if prefix in owners:
            raise PluginError(f"route {template} conflicts with {owners[prefix]}, which serves /{prefix}")
        if isinstance(resource, type) or not falcon.routing.map_http_methods(resource, suffix):
            raise PluginError(f"route {template} needs an instance with a responder such as on_get, not {resource!r}")
        routes.append((template, resource, suffix))
    return routes


def _check_supported(component: object) -> None:
    for name, advice in UNSUPPORTED.items():
        if any(attribute.startswith(name) for attribute in dir(component)):
            raise PluginError(f"{type(component).__name__}.{name} is not supported: {advice}")
