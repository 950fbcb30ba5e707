"""The generic handler: every verb on every kind, with its subresources.

These responses differ from kube-apiserver's:

- A malformed strategic merge patch or DeleteOptions, and an unknown field in a server-side apply, get 400 instead of
  500.
- An update of a deleted object gets 404, where Kubernetes responds with 409 if the body has a `uid`.
- Server-side apply takes a missing `apiVersion`, `kind` or name from the URL, and a DELETE with a body honours
  `?dryRun`.
"""

from collections.abc import Awaitable, Callable
from typing import Any

import falcon.asgi

from windlass.aio import SharedTimeout, yield_to_loop
from windlass.api.config import ApiConfig
from windlass.api.http.body import parse, read_body, read_bytes, read_optional
from windlass.api.http.context import BEFORE_MERGE, LABELS_IF_NEW
from windlass.api.http.errors import NOT_ALLOWED, method_not_allowed
from windlass.api.http.field_manager import check_patch_options, manager_of, options_type
from windlass.api.http.negotiation import media_type_of, negotiate
from windlass.api.http.paths import PAGE_NOT_FOUND, ParsedPath
from windlass.api.http.rendering import Renderer, indented
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import JSON, ApiResponse, Pending, Response, Upgraded, json_response, warning_headers
from windlass.api.http.streams import respond
from windlass.api.resources.endpoints import Endpoints, Handle, Virtual
from windlass.api.resources.unserved import not_served
from windlass.api.resources.watch import WatchHandler
from windlass.apimachinery.field_errors import forbidden, not_supported
from windlass.apimachinery.patches.patch import APPLY_PATCH, JSON_PATCH
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.status import success
from windlass.apimachinery.subresources import PARTIAL_VIEWS, listed_subresources
from windlass.apis.scale import SCALE_KIND
from windlass.clock import Clock
from windlass.errors import BadRequestError, MethodNotAllowedError, NotFoundError
from windlass.plugin.interfaces.authn import Attributes
from windlass.registry.errors import invalid_option
from windlass.registry.fencing import parse_claim
from windlass.registry.generic.patching import check_patch_type
from windlass.registry.options import (
    ListOptions,
    Patch,
    RequestContext,
    Target,
    Written,
    delete_options,
    is_dry_run,
)
from windlass.registry.registries import Registries
from windlass.registry.registry import Registry

PRETTY = ("1", "t", "T", "true", "True", "TRUE")
FIELD_VALIDATION = ("Strict", "Warn", "Ignore")
YAML = "application/yaml"
COLLECTION_METHODS = {"deletecollection": "DELETE", "list": "GET, HEAD", "create": "POST"}
OBJECT_METHODS = {"delete": "DELETE", "get": "GET, HEAD", "patch": "PATCH", "update": "PUT"}


class ResourceHandler:
    """Serves `/api/...` and `/apis/...` below the discovery documents."""

    def __init__(
        self,
        registries: Registries,
        endpoints: Endpoints,
        config: ApiConfig,
        clock: Clock,
        authorize: Callable[[Attributes], None],
    ) -> None:
        """`authorize` raises 403. It checks `create` for an update or apply that creates the object."""
        self._authorize = authorize
        self._registries = registries
        self._fixed = registries.fixed
        self._virtual = endpoints.virtual
        self._attached = endpoints.subresources
        self._timeout = SharedTimeout(config.request_timeout_seconds)
        self._clock = clock
        self._watches = WatchHandler(config, clock)
        self._main: dict[str, Handle] = {
            "get": self._get,
            "list": self._list,
            "watch": self._watches.handle,
            "create": self._create,
            "update": self._update,
            "patch": self._patch,
            "delete": self._delete,
            "deletecollection": self._delete_collection,
        }
        self._sub: dict[tuple[str, str], Handle] = {
            **{(name, verb): self._main[verb] for name in PARTIAL_VIEWS for verb in ("get", "update", "patch")},
            ("scale", "get"): self._get_scale,
            ("scale", "update"): self._update_scale,
            ("scale", "patch"): self._patch_scale,
            ("finalize", "update"): self._finalize,
        }

    async def sink(self, req: ApiRequest, resp: falcon.asgi.Response, **_fields: Any) -> None:
        """Serve every path that has no route. Custom resources come and go, so their paths cannot be routes."""
        if not req.parsed_path.plural:
            raise NotFoundError(PAGE_NOT_FOUND) if req.context.verb == "get" else method_not_allowed(req)
        if req.needs_timeout:
            await yield_to_loop()
            response = await self._timeout.run(self._handle(req))
        else:
            response = await self._handle(req)
        if isinstance(response, Pending):
            response = await response.finish()
        if req.query_string and _is_pretty(req) and req.parsed_path.subresource != "proxy":
            _indent(response)
        respond(req, resp, response)

    def _authorize_create(self, request: ApiRequest) -> None:
        self._authorize(request.context.attributes._replace(verb="create"))

    def _handle(self, request: ApiRequest) -> Awaitable[Response | Pending]:
        path = request.parsed_path
        key = (path.group, path.version, path.plural)
        if key in self._virtual:
            return self._handle_virtual(request, self._virtual[key])
        registry = self._fixed.get(key)
        return self._handle_custom(request) if registry is None else self._dispatch(request, registry)

    def _handle_virtual(self, request: ApiRequest, resource: Virtual) -> Awaitable[Response | Pending]:
        methods = _virtual_methods(request.parsed_path, resource)
        if not methods:
            raise NotFoundError(PAGE_NOT_FOUND)
        verb = request.context.verb
        handle = resource.handlers.get(verb)
        is_misplaced = verb in (resource.kind.verbs or ()) and verb not in methods
        if handle is None or is_misplaced:
            raise falcon.HTTPMethodNotAllowed(methods.values())
        # Unlike a read from the cache, a virtual resource's has no timeout of its own.
        return handle(request) if request.needs_timeout else self._timeout.run(handle(request))

    async def _handle_custom(self, request: ApiRequest) -> Response | Pending:
        path = request.parsed_path
        registry = await self._registries.find_custom(path.group, path.version, path.plural)
        if registry is None:
            raise await not_served(self._registries.backend, path)
        return await self._dispatch(request, registry)

    def _dispatch(self, request: ApiRequest, registry: Registry) -> Awaitable[Response | Pending]:
        path = request.parsed_path
        check_scope(path, registry.kind)
        verb = request.context.verb
        handle = self._subresource_handler(path, registry.kind, verb) if path.subresource else self._main[verb]
        if handle is None or (verb == "deletecollection" and path.plural == "namespaces"):
            raise MethodNotAllowedError(NOT_ALLOWED)
        deprecation = registry.kind.strategy.deprecation
        return _warned(handle(request, registry), deprecation) if deprecation else handle(request, registry)

    def _subresource_handler(self, path: ParsedPath, kind: KindDefinition, verb: str) -> Handle | None:
        """Return None for a verb that is not served. Raises 404 for an unknown subresource.

        One that the kind lists but no plugin serves is 405, because clients take a 404 to mean that the object is
        deleted.
        """
        attached = self._attached.get((path.group, path.version, path.plural, path.subresource))
        if attached is not None:
            return attached.get(verb)
        if path.subresource not in listed_subresources(kind):
            raise NotFoundError(PAGE_NOT_FOUND)
        return self._sub.get((path.subresource, verb))

    def _renderer(self, request: ApiRequest, kind: KindDefinition) -> Renderer:
        representation = negotiate(request.header(b"accept"))
        return Renderer(kind, representation, self._clock, include=request.value("includeObject"))

    async def _get(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        renderer = self._renderer(request, registry.kind)
        path = request.parsed_path
        return await renderer.cached(
            await registry.get(path.namespace, path.name, resource_version=request.value("resourceVersion"))
        )

    async def _list(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        renderer = self._renderer(request, registry.kind)
        listing = await registry.list(request.parsed_path.namespace, list_options(request))
        return await renderer.listing(listing, pretty=_is_pretty(request))

    async def _create(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        if request.parsed_path.name or (registry.kind.namespaced and not request.parsed_path.namespace):
            raise MethodNotAllowedError(NOT_ALLOWED)
        renderer = self._renderer(request, registry.kind)
        context = context_of(request)
        body = await read_body(request)
        return await self._written(
            renderer, context, await registry.create(context, request.parsed_path.namespace, body)
        )

    async def _update(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        renderer = self._renderer(request, registry.kind)
        context = context_of(request)
        target = target_of(request, registry)
        context.authorize_create = lambda: self._authorize_create(request)
        body = await read_body(request)
        return await self._written(renderer, context, await registry.update(context, target, body))

    async def _patch(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        renderer = self._renderer(request, registry.kind)
        context = context_of(request)
        target = target_of(request, registry)
        patch = await self._read_patch(request, context)
        return await self._written(renderer, context, await registry.patch(context, target, patch))

    async def _delete(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        renderer = self._renderer(request, registry.kind)
        context = context_of(request)
        target = target_of(request, registry)
        raw = await raw_delete_options(request)
        written = await registry.delete(context, target, delete_options(raw, context))
        if written.gone and not registry.kind.strategy.delete_returns_object:
            return json_response(_deleted(registry.kind, written), warnings=context.warnings)
        response = await self._written(renderer, context, written)
        if not written.gone and raw.get("orphanDependents") is False:
            response.status = 202
        return response

    async def _delete_collection(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        if registry.kind.namespaced and not request.parsed_path.namespace:
            raise MethodNotAllowedError(NOT_ALLOWED)
        renderer = self._renderer(request, registry.kind)
        context = context_of(request)
        options = delete_options(await raw_delete_options(request), context)
        listing = await registry.delete_collection(
            context, request.parsed_path.namespace, list_options(request), options
        )
        return await renderer.listing(listing, pretty=_is_pretty(request))

    async def _get_scale(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        renderer = self._renderer(request, SCALE_KIND)
        path = request.parsed_path
        version = request.value("resourceVersion")
        return renderer.single(await registry.get_scale(path.namespace, path.name, resource_version=version))

    async def _update_scale(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        context = context_of(request)
        target = target_of(request, registry)
        body = await read_body(request)
        return json_response(await registry.update_scale(context, target, body))

    async def _patch_scale(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        context = context_of(request)
        target = target_of(request, registry)
        return json_response(await registry.patch_scale(context, target, await self._read_patch(request, context)))

    async def _finalize(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        renderer = self._renderer(request, registry.kind)
        context = context_of(request)
        target = target_of(request, registry)
        body = await read_body(request)
        return await self._written(renderer, context, await registry.finalize(context, target, body))

    async def _read_patch(self, request: ApiRequest, context: RequestContext) -> Patch:
        media_type = media_type_of(request.header(b"content-type"))
        check_patch_type(media_type)
        applies = media_type == APPLY_PATCH
        context.force = check_patch_options(request, applies=applies)
        if applies:
            context.authorize_create = lambda: self._authorize_create(request)
            context.before_merge = request.context.scope.get(BEFORE_MERGE)
            context.labels_if_new = request.context.scope.get(LABELS_IF_NEW)
        raw = await read_bytes(request)
        if not raw.strip():
            raise BadRequestError("the request body is empty")
        body = await parse(request, raw, YAML if applies and not raw.lstrip().startswith(b"{") else "")
        if media_type == JSON_PATCH and not isinstance(body.value, list):
            raise BadRequestError("a JSON Patch must be an array of operations")
        context.large = body.large
        return Patch(media_type, body)

    async def _written(self, renderer: Renderer, context: RequestContext, written: Written) -> ApiResponse:
        response = await renderer.written(written)
        if context.warnings:
            response.headers += warning_headers(context.warnings)
        return response


def _is_pretty(request: ApiRequest) -> bool:
    return request.value("pretty") in PRETTY


def _indent(response: Response) -> None:
    """Indent a JSON response. Lists are indented already."""
    if isinstance(response, ApiResponse) and response.content_type.startswith(JSON) and response.body[:2] != b"{\n":
        response.body = indented(response.body)


def check_scope(path: ParsedPath, kind: KindDefinition) -> None:
    """Raise 404 if the path has a namespace and the kind has none, or if it names an object without its namespace."""
    if bool(path.namespace) != kind.namespaced and (path.name or not kind.namespaced):
        raise NotFoundError(PAGE_NOT_FOUND)


def _virtual_methods(path: ParsedPath, resource: Virtual) -> dict[str, str]:
    """Return the verbs that a virtual resource serves at a path, each with its HTTP methods."""
    check_scope(path, resource.kind)
    if path.subresource or path.is_watch:
        return {}
    methods = OBJECT_METHODS if path.name else COLLECTION_METHODS
    if resource.kind.namespaced and not path.namespace:
        methods = {"list": "GET, HEAD"}
    return {verb: method for verb, method in methods.items() if verb in (resource.kind.verbs or ())}


async def _warned(handling: Awaitable[Response | Pending], warning: str) -> Response | Pending:
    response = await handling
    if not isinstance(response, Upgraded | Pending):
        response.headers = [*warning_headers([warning]), *response.headers]
    return response


def target_of(request: ApiRequest, registry: Registry) -> Target:
    """Return the object that a write addresses. Raises 405 for a collection."""
    path = request.parsed_path
    if not path.name:
        raise MethodNotAllowedError(NOT_ALLOWED)
    return Target(registry.kind, path.namespace, path.name, path.subresource)


async def raw_delete_options(request: ApiRequest) -> Any:
    """Return the body, or the query parameters in its form if there is none. Only `dryRun` counts in both places."""
    body = await read_optional(request)
    if body is not None:
        return body
    texts = {
        name: request.value(name) for name in ("propagationPolicy", "uid", "resourceVersion") if request.values(name)
    }
    return {
        "gracePeriodSeconds": request.integer("gracePeriodSeconds"),
        "orphanDependents": request.flag("orphanDependents"),
        "propagationPolicy": texts.pop("propagationPolicy", None),
        "preconditions": texts if request.parsed_path.name else None,
    }


def creation_context(request: ApiRequest) -> RequestContext:
    """Return the context of a POST to a virtual resource, which has no Table form. Raises 400, 406."""
    negotiate(request.header(b"accept"), forms=False)
    return context_of(request)


def context_of(request: ApiRequest) -> RequestContext:
    """Return the user and the options of a write. Raises 400, 422."""
    validation = request.value("fieldValidation") or "Warn"
    if validation not in FIELD_VALIDATION and request.method != "DELETE":
        raise invalid_option(options_type(request), not_supported("fieldValidation", validation, FIELD_VALIDATION))
    values = request.values("dryRun")
    dry_run = is_dry_run(values, options_type(request)) if values else False
    fence = request.header(b"windlass-fence")
    if fence:
        parse_claim(fence)
    return RequestContext(request.context.user, dry_run, validation, fence, manager=manager_of(request))


def list_options(request: ApiRequest) -> ListOptions:
    """Return the options of a list. Raises 400, 422."""
    if request.values("sendInitialEvents"):
        raise invalid_option("ListOptions", forbidden("sendInitialEvents", "may only be set for a watch"))
    request.integer("timeoutSeconds")  # a list from the cache needs none, but it must be a number
    return ListOptions(
        request.value("labelSelector"),
        request.value("fieldSelector"),
        max(request.integer("limit") or 0, 0),
        request.value("continue"),
        request.value("resourceVersion"),
        request.value("resourceVersionMatch"),
    )


def _deleted(kind: KindDefinition, written: Written) -> dict[str, Any]:
    metadata = written.obj["metadata"]
    return success(group=kind.group, kind=kind.plural, name=metadata["name"], uid=metadata["uid"])
