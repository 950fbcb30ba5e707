"""`/apis/windlass.dev/v1/podbindings`: binds many pods in one request, for high-throughput schedulers.

Each binding is authorized, admitted and committed like a POST to `pods/NAME/binding`, and gets its own Status. The core
resource `bindings` binds one pod, and is admitted in the same way.
"""

import asyncio
from functools import partial
from typing import Any

from windlass.aio.fairness import each
from windlass.api.filters.auth import Authorization
from windlass.api.http.body import read_body
from windlass.api.http.errors import as_api_error
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, json_response
from windlass.api.resources.endpoints import RawResource, RawSubresource, kinds_with
from windlass.api.resources.handler import context_of, creation_context, target_of
from windlass.apimachinery.names import validate_dns1123_subdomain
from windlass.apimachinery.schema import AnyValue, ListOf, ObjectSchema, Str
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.status import success, to_status
from windlass.apimachinery.types import Obj
from windlass.apiserver.context import Server
from windlass.errors import BadRequestError
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import Attributes
from windlass.registry.options import Body, RequestContext, Target
from windlass.registry.registry import Registry
from windlass_api.binding.binding import bind
from windlass_api.pod_request_body import CREATED
from windlass_kinds.core.v1.pods.binding import Binding

MAX_BINDINGS = 1000
"""The maximum number of bindings in one request."""
BINDING_COST = 30
"""The estimated microseconds of one step of a binding. Those that start together take each step together."""
BOUND = {**success(), "code": 201}
log = get_logger(__name__)


class PodBindings(ObjectSchema):
    """Binds several pods to nodes."""

    openapi_name = "dev.windlass.v1.PodBindings"

    api_version = Str("Version of this representation.")
    kind = Str("Kind of this object.")
    items = ListOf("Bindings, each with namespace and name of its pod.", Binding, max_items=MAX_BINDINGS)
    statuses = ListOf("The result of each binding, in the same order.", AnyValue("A Status."))


POD_BINDINGS = KindDefinition(
    "windlass.dev",
    "v1",
    "PodBindings",
    "podbindings",
    "podbindings",
    namespaced=False,
    schema=PodBindings,
    verbs=("create",),
)
BINDINGS = KindDefinition(
    "", "v1", "Binding", "bindings", "binding", namespaced=True, schema=Binding, verbs=("create",)
)


def endpoints(server: Server) -> list[RawResource | RawSubresource]:
    """Return the subresource for each kind that lists it, and the two resources if pods are served."""
    parents = kinds_with(server.backend.scheme, "binding")
    subresources = [RawSubresource(kind.resource, "binding", {"create": _bind_named}, BINDINGS) for kind in parents]
    pods = server.registries.fixed.get(("", "v1", "pods"))
    if pods is None:
        return [*subresources]
    return [
        *subresources,
        RawResource(POD_BINDINGS, {"create": PodBindingsHandler(pods, server.authorization).create}),
        RawResource(BINDINGS, {"create": partial(_bind_from_body, pods)}),
    ]


async def _bind_named(request: ApiRequest, pods: Registry) -> ApiResponse:
    context = context_of(request)
    target = target_of(request, pods)
    await bind(pods.backend, context, target, await read_body(request))
    return json_response(CREATED, 201)


class PodBindingsHandler:
    """The caller needs permission to create `podbindings`, and `pods/binding` for each pod."""

    def __init__(self, pods: Registry, authorization: Authorization) -> None:
        self._pods = pods
        self._authorization = authorization

    async def create(self, req: ApiRequest) -> ApiResponse:
        """Respond with the status of each binding. Raises 400 or 406 for the request as a whole."""
        context = creation_context(req)
        bindings = _items((await read_body(req)).value)
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self._status_of(context, item)) async for item in each(bindings, BINDING_COST)]
        statuses = [task.result() for task in tasks]
        result = {"kind": POD_BINDINGS.kind, "apiVersion": POD_BINDINGS.api_version, "statuses": statuses}
        return json_response(result, 201)

    async def _status_of(self, context: RequestContext, binding: Any) -> Obj:
        try:
            await self._bind(context, binding)
        except Exception as error:
            failure = as_api_error(error)
            if failure.code == 500:
                log.exception("binding_failed")
            return to_status(failure)
        return BOUND

    async def _bind(self, context: RequestContext, binding: Any) -> None:
        metadata = _metadata(binding)
        namespace = metadata.get("namespace")
        name = metadata.get("name")
        if not (namespace and name and isinstance(namespace, str) and isinstance(name, str)):
            raise BadRequestError("a binding must name its pod: metadata.namespace and metadata.name")
        self._authorization.check(Attributes(context.user, "create", "", "v1", "pods", "binding", namespace, name))
        await bind(self._pods.backend, context, Target(self._pods.kind, namespace, name, "binding"), Body(binding))


async def _bind_from_body(pods: Registry, req: ApiRequest) -> ApiResponse:
    """Serve `bindings`, the older form of `pods/NAME/binding`. Raises 400, 404, 409, 422."""
    context = creation_context(req)
    body = await read_body(req)
    name = _metadata(body.value).get("name")
    if not isinstance(name, str) or validate_dns1123_subdomain(name):
        raise BadRequestError("a binding must name its pod in metadata.name")
    target = Target(pods.kind, req.parsed_path.namespace, name, "binding")
    await bind(pods.backend, context, target, body)
    return json_response(BOUND, 201)


def _metadata(binding: Any) -> Obj:
    metadata = binding.get("metadata") if isinstance(binding, dict) else None
    return metadata if isinstance(metadata, dict) else {}


def _items(value: Any) -> list[Any]:
    items = value.get("items") if isinstance(value, dict) else None
    if not isinstance(items, list) or len(items) > MAX_BINDINGS:
        raise BadRequestError(f"the request body must be a PodBindings object with at most {MAX_BINDINGS} items")
    return items
