"""Runs the handlers of a `VirtualResource` or `Subresource`: decode, admit, validate, call, render.

Every write passes admission before its handler is called, so that a plugin cannot forget it.

Verbs without a handler get 405. `update` and `delete` need `get`, whose result is the old object for admission. The
server fills in a result's `apiVersion`, `kind`, name and namespace, and filters a list by the namespace and the
selectors. A stream has no timeout. A handler that raises an unexpected exception, or takes 90% of the request timeout,
gets 500 or 504 with the plugin's name. A subresource belongs to one version of its parent, and a Namespace cannot have
one.
"""

from collections.abc import AsyncIterable, Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from windlass.aio.fairness import offload
from windlass.api.http.body import read_body
from windlass.api.http.negotiation import negotiate
from windlass.api.http.rendering import Renderer
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, Response, Stream, json_response, warning_headers
from windlass.api.resources.handler import context_of, list_options, raw_delete_options
from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.status import success
from windlass.apimachinery.types import Obj
from windlass.plugin.apiserver import ResourceRequest
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.registry.backend import Backend
from windlass.registry.errors import invalid, not_found
from windlass.registry.generic.admit import admission_request, admit, admitted, validate
from windlass.registry.generic.decoding import decode_body
from windlass.registry.generic.objectmeta import place
from windlass.registry.generic.reading import Selection, parse_selection
from windlass.registry.options import RequestContext, Target, delete_options
from windlass.registry.registry import Registry

TEXT = "text/plain; charset=utf-8"
WRITES = ("create", "update", "delete")


class Guard(Protocol):
    """Contains the failures of one plugin's handlers."""

    async def call[T](self, name: str, call: Callable[[], Awaitable[T]]) -> T:
        """Return the result of a call within the timeout. An unexpected exception names the plugin."""
        ...

    def stream(self, chunks: AsyncIterable[bytes], content_type: str) -> Stream:
        """Return the response that sends the chunks."""
        ...


@dataclass(frozen=True, slots=True)
class PluginHandlers:
    """Serves one resource or subresource. `kind` is that of its bodies and results, or None for the parent's."""

    name: str
    kind: KindDefinition | None
    handlers: Mapping[str, Callable[[ResourceRequest], Awaitable[object]]]
    backend: Backend
    guard: Guard

    async def handle(self, http: ApiRequest, parents: Registry | None = None) -> Response:
        """Serve a request. `parents` is the registry of a subresource's parent."""
        path = http.parsed_path
        verb = http.context.verb
        addressed = self.kind if parents is None else parents.kind
        assert addressed is not None
        context = context_of(http) if verb in WRITES else RequestContext(http.context.user)
        representation = negotiate(http.header(b"accept")) if self.kind else negotiate("")
        kind = self.kind or addressed
        renderer = Renderer(kind, representation, self.backend.clock, include=http.value("includeObject"))
        selection = parse_selection(kind, path.namespace, list_options(http)) if verb == "list" else None
        request = ResourceRequest(verb, path.namespace, path.name, context.user, http, warnings=context.warnings)
        if parents is not None:
            request.parent = await _parent(parents, path.namespace, path.name)
        if verb in WRITES:
            await self._admit(http, request, context, Target(addressed, path.namespace, path.name, path.subresource))

        async def call() -> ApiResponse | Stream:
            result = await self.handlers[verb](request)
            return await self._render(request, result, renderer, selection)

        response = await self.guard.call(f"{verb} {self.name}", call)
        response.headers += warning_headers(request.warnings)
        return response

    async def _admit(self, http: ApiRequest, request: ResourceRequest, context: RequestContext, target: Target) -> None:
        """Set `request.obj` to the admitted body. Raises 400, 422, or the error of a denial."""
        kind = self.kind or target.kind
        if request.verb == "delete":
            delete_options(await raw_delete_options(http), context)
        else:
            request.obj = await _decoded(http, context, kind, target)
            request.name = request.obj["metadata"].get("name", "")
        request.dry_run = context.dry_run
        old = None if request.verb == "create" else await self._current(request, kind)
        review = admission_request(self.backend, context, target._replace(name=request.name), obj=request.obj, old=old)
        review.kind = kind.kind
        review.kind_api_version = kind.api_version
        if request.obj is None:
            await admit(self.backend, review)
        else:
            request.obj = await self._mutated(review, kind)
        await validate(self.backend, review)

    async def _current(self, request: ResourceRequest, kind: KindDefinition) -> Obj:
        """Return what an update or a deletion changes, for admission."""
        read = ResourceRequest("get", request.namespace, request.name, request.user, request.http, request.parent)

        async def call() -> Obj:
            return _typed(kind, read, await self.handlers["get"](read))

        return await self.guard.call(f"get {self.name}", call)

    async def _mutated(self, review: AdmissionRequest, kind: KindDefinition) -> Obj:
        """Run mutating admission, then the kind's own validation."""
        strategy = kind.strategy
        obj, errors = await admitted(self.backend, review, kind, strategy)
        if not errors:
            by_verb = strategy.validate_create(obj) if review.old is None else strategy.validate_update(obj, review.old)
            errors = [*strategy.validate(obj), *by_verb]
        if errors:
            raise invalid(kind, review.name, errors)
        review.warnings += strategy.warnings(obj)
        return obj

    async def _render(
        self, request: ResourceRequest, result: Any, renderer: Renderer, selection: Selection | None
    ) -> ApiResponse | Stream:
        kind = renderer.kind
        status = 201 if request.verb == "create" else 200
        if selection is not None:
            objects = [_typed(kind, request, item) for item in result]
            return await renderer.objects([obj for obj in objects if _is_selected(kind, selection, obj)], {})
        if isinstance(result, str):
            return ApiResponse(result.encode(), status, TEXT)
        if isinstance(result, AsyncIterable):
            return self.guard.stream(result, TEXT)
        if result is None and request.verb in WRITES:
            return json_response({**success(), "code": status}, status)
        return renderer.single(_typed(kind, request, result), status)


async def _parent(parents: Registry, namespace: str, name: str) -> Obj:
    """Return a private copy of a stored object, in the version that the request names. Raises 404."""
    stored = (await parents.get(namespace, name)).bare
    convert = parents.kind.from_storage
    return stored if convert is None else convert(stored)


async def _decoded(http: ApiRequest, context: RequestContext, kind: KindDefinition, target: Target) -> Obj:
    body = await read_body(http)
    obj, errors = await offload(decode_body, kind, body, context, when=body.large)
    place(target.kind, obj, target.namespace, target.name)
    if errors:
        raise invalid(kind, obj["metadata"].get("name", ""), errors)
    kind.strategy.default(obj)
    return obj


def _typed(kind: KindDefinition, request: ResourceRequest, result: object) -> Obj:
    """Return a handler's object with the fields that every client expects. Raises 404 for None."""
    if result is None:
        raise not_found(kind, request.name)
    if not isinstance(result, Mapping):
        raise TypeError(f"the handler must return an object, not {type(result).__name__}")
    addressed = {"name": request.name, "namespace": request.namespace}
    metadata = {key: value for key, value in addressed.items() if value} | dict(result.get("metadata") or {})
    return {"apiVersion": kind.api_version, "kind": kind.kind, **result, "metadata": metadata}


def _is_selected(kind: KindDefinition, selection: Selection, obj: Obj) -> bool:
    namespace = obj["metadata"].get("namespace", "")
    if selection.namespace not in ("", namespace):
        return False
    if selection.labels is not None and not selection.labels.matches(labels_of(obj)):
        return False
    if selection.fields is None:
        return True
    identity = {"metadata.name": obj["metadata"].get("name", ""), "metadata.namespace": namespace}
    return selection.fields.matches({**identity, **kind.strategy.selectable_fields(obj)})
