"""The asyncio client: verbs of the Kubernetes API on plain objects.

    client = Client(load_kubeconfig(path))
    pod = await client.get(PODS, "web-1", "default")

Every error response is raised as the `windlass.errors.ApiError` subclass that its Status names.
"""

import re
from collections.abc import AsyncGenerator, AsyncIterator, Iterator, Mapping, Sequence
from dataclasses import dataclass
from io import BytesIO
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, Self, TypedDict, Unpack, overload

import orjson

from windlass.apimachinery.decoding.nulls import drop_nulls
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.status import from_status
from windlass.apimachinery.types import Obj, ObjectT, ObjectT_co, ObjView
from windlass.client.messages import HttpRequest, HttpResponse, Transport, error_of, path_of
from windlass.errors import ApiError, UnavailableError

if TYPE_CHECKING:
    from windlass.apimachinery.apply.envelope import SharingParser
    from windlass.apimachinery.lists import ObjectList

JSON = "application/json"
MERGE_PATCH = "application/merge-patch+json"
STRATEGIC_MERGE_PATCH = "application/strategic-merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"
METADATA_ONLY = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
METADATA_ONLY_LIST = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
FENCE_HEADER = "Windlass-Fence"
_EVENT = re.compile(rb'\{"type":"(ADDED|MODIFIED|DELETED|BOOKMARK)","object":')
PAGE_SIZE = 100
"""A page is parsed in one step, which takes about 50 µs for each pod."""
_PAGE_SIZES = {"endpointslices": 10}
"""Smaller pages for large objects: an EndpointSlice has up to 100 endpoints."""
TURN_BYTES = 64 * 1024
"""How much of a watch's backlog is handled before other tasks run."""
MAX_LINE_BYTES = 8 * 1024 * 1024


class WatchEvent(NamedTuple, Generic[ObjectT_co]):
    """A watch event: its type (ADDED, MODIFIED, DELETED or BOOKMARK) and its object."""

    type: str
    object: ObjectT_co


class _ListOptions(TypedDict, total=False):
    label_selector: str
    field_selector: str
    limit: int
    continue_: str
    resource_version: str
    metadata_only: bool


@dataclass(frozen=True, slots=True)
class Fence:
    """A fencing token. A write that carries it commits only while its leader still holds the Lease."""

    lease_namespace: str
    lease_name: str
    holder_identity: str
    lease_transitions: int

    def header(self) -> str:
        """Return the header's value."""
        return f"{self.lease_namespace}/{self.lease_name}/{self.holder_identity}/{self.lease_transitions}"


class Client:
    """An API client. Objects are plain dicts, and resources come from `windlass.apis.resources` or `Resource(...)`.

    A failed request raises a subclass of ApiError. Clients are cheap to create, and several may share a transport.

    With a resource from `windlass.typed`, a type checker knows the fields of the results. Use the untyped one for a
    subresource that returns another kind, such as `scale`.
    """

    def __init__(self, transport: Transport, *, user_agent: str = "windlass", fence: Fence | None = None) -> None:
        self.transport = transport
        self.user_agent = user_agent
        self.fence = fence

    def fenced(self, fence: Fence) -> Client:
        """Return a client on the same transport whose writes carry the fence."""
        return Client(self.transport, user_agent=self.user_agent, fence=fence)

    async def close(self) -> None:
        """Close the transport's connections."""
        await self.transport.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_exception: object) -> None:
        await self.close()

    # The overloads for an untyped `Resource` come first: mypy rejects `functools.partial` of the generic ones alone.

    # -- reading

    @overload
    async def get(
        self, resource: Resource, name: str, namespace: str = "", *, resource_version: str = "", subresource: str = ""
    ) -> Obj: ...

    @overload
    async def get(
        self,
        resource: Resource[ObjectT],
        name: str,
        namespace: str = "",
        *,
        resource_version: str = "",
        subresource: str = "",
    ) -> ObjectT: ...

    async def get(
        self,
        resource: Resource[ObjView],
        name: str,
        namespace: str = "",
        *,
        resource_version: str = "",
        subresource: str = "",
    ) -> ObjView:
        """Return one object (or one of its subresources). Raises NotFoundError."""
        params = _params(resourceVersion=resource_version)
        return await self._object("GET", path_of(resource, namespace, name, subresource), params=params)

    @overload
    async def list(  # type: ignore[overload-overlap]  # an untyped resource keeps its untyped list
        self, resource: Resource, namespace: str = "", **options: Unpack[_ListOptions]
    ) -> Obj: ...

    @overload
    async def list(
        self, resource: Resource[ObjectT], namespace: str = "", **options: Unpack[_ListOptions]
    ) -> ObjectList[ObjectT]: ...

    async def list(  # noqa: PLR0913 - the options of the API's list, each by keyword
        self,
        resource: Resource[ObjView],
        namespace: str = "",
        *,
        label_selector: str = "",
        field_selector: str = "",
        limit: int = 0,
        continue_: str = "",
        resource_version: str = "",
        metadata_only: bool = False,
    ) -> ObjView:
        """Return a List object with all items, or a page of `limit`. With `metadata_only`, items have only metadata."""
        params = _params(
            labelSelector=label_selector,
            fieldSelector=field_selector,
            limit=str(limit or ""),
            resourceVersion=resource_version,
            **{"continue": continue_},
        )
        headers = {"Accept": METADATA_ONLY_LIST} if metadata_only else None
        return await self._object("GET", path_of(resource, namespace), params=params, headers=headers)

    async def watch(  # noqa: PLR0913 - the options of the API's watch, each by keyword
        self,
        resource: Resource[ObjectT],
        namespace: str = "",
        *,
        label_selector: str = "",
        field_selector: str = "",
        resource_version: str = "",
        timeout_seconds: int = 0,
        allow_bookmarks: bool = True,
        metadata_only: bool = False,
        parser: SharingParser | None = None,
    ) -> AsyncGenerator[WatchEvent[ObjectT]]:
        """Yield events until the server ends the watch. Raises GoneError if the resource version is too old.

        With a `parser`, which informers use, objects share equal parts and have no managed fields, so they parse
        faster. Close a watch that you do not read to its end: `async with contextlib.aclosing(client.watch(...))`.
        """
        params = _params(
            watch="true",
            labelSelector=label_selector,
            fieldSelector=field_selector,
            resourceVersion=resource_version,
            timeoutSeconds=str(timeout_seconds or ""),
            allowWatchBookmarks="true" if allow_bookmarks else "",
        )
        headers = self._headers({"Accept": METADATA_ONLY} if metadata_only else None)
        request = HttpRequest("GET", path_of(resource, namespace), params, headers)
        async with self.transport.stream(request) as stream:
            if stream.status != 200:
                body = b"".join([chunk async for chunk in stream.chunks])
                raise error_of(HttpResponse(stream.status, stream.headers, body))
            async for lines in _lines(stream.chunks):
                for event in _events(lines, parser):
                    yield event

    # -- writing

    @overload
    async def create(
        self, resource: Resource, obj: ObjView, namespace: str = "", *, subresource: str = "", name: str = ""
    ) -> Obj: ...

    @overload
    async def create(
        self, resource: Resource[ObjectT], obj: ObjView, namespace: str = "", *, subresource: str = "", name: str = ""
    ) -> ObjectT: ...

    async def create(
        self, resource: Resource[ObjView], obj: ObjView, namespace: str = "", *, subresource: str = "", name: str = ""
    ) -> ObjView:
        """Create an object, or post to the subresource of the object `name`. The namespace defaults to the object's."""
        where = namespace or str(obj.get("metadata", {}).get("namespace") or "")
        return await self._object("POST", path_of(resource, where, name, subresource), body=obj)

    @overload
    async def update(self, resource: Resource, obj: ObjView, *, subresource: str = "") -> Obj: ...

    @overload
    async def update(self, resource: Resource[ObjectT], obj: ObjView, *, subresource: str = "") -> ObjectT: ...

    async def update(self, resource: Resource[ObjView], obj: ObjView, *, subresource: str = "") -> ObjView:
        """Replace an object. Raises ConflictError when its resourceVersion is not the latest."""
        metadata = obj["metadata"]
        path = path_of(resource, metadata.get("namespace") or "", metadata["name"], subresource)
        return await self._object("PUT", path, body=obj)

    @overload
    async def patch(
        self,
        resource: Resource,
        name: str,
        patch: Any,
        namespace: str = "",
        *,
        patch_type: str = MERGE_PATCH,
        subresource: str = "",
    ) -> Obj: ...

    @overload
    async def patch(
        self,
        resource: Resource[ObjectT],
        name: str,
        patch: Any,
        namespace: str = "",
        *,
        patch_type: str = MERGE_PATCH,
        subresource: str = "",
    ) -> ObjectT: ...

    async def patch(
        self,
        resource: Resource[ObjView],
        name: str,
        patch: Any,
        namespace: str = "",
        *,
        patch_type: str = MERGE_PATCH,
        subresource: str = "",
    ) -> ObjView:
        """Patch an object. `patch_type` is the media type, by default that of a JSON merge patch.

        A strategic merge patch has `application/strategic-merge-patch+json`.
        """
        path = path_of(resource, namespace, name, subresource)
        return await self._object("PATCH", path, body=patch, headers={"Content-Type": patch_type})

    @overload
    async def apply(self, resource: Resource, obj: ObjView, *, field_manager: str, force: bool = True) -> Obj: ...

    @overload
    async def apply(
        self, resource: Resource[ObjectT], obj: ObjView, *, field_manager: str, force: bool = True
    ) -> ObjectT: ...

    async def apply(
        self, resource: Resource[ObjView], obj: ObjView, *, field_manager: str, force: bool = True
    ) -> ObjView:
        """Apply server-side: create the object or set the given fields, and keep the fields of other managers.

        `force` takes over fields that other managers own, as controllers usually do. Without it, that is a
        ConflictError.
        """
        metadata = obj["metadata"]
        path = path_of(resource, metadata.get("namespace") or "", metadata["name"])
        params = _params(fieldManager=field_manager, force="true" if force else "")
        return await self._object("PATCH", path, params=params, body=obj, headers={"Content-Type": APPLY_PATCH})

    async def delete(  # noqa: PLR0913 - the options of the API's delete, each by keyword
        self,
        resource: Resource[ObjView],
        name: str,
        namespace: str = "",
        *,
        grace_period_seconds: int | None = None,
        propagation_policy: str = "",
        uid: str = "",
        resource_version: str = "",
    ) -> Obj:
        """Delete an object; `uid` and `resource_version` are preconditions (ConflictError when they fail)."""
        options = delete_options(grace_period_seconds, propagation_policy, uid, resource_version)
        return await self._object("DELETE", path_of(resource, namespace, name), body=options)

    async def delete_collection(
        self,
        resource: Resource[ObjView],
        namespace: str = "",
        *,
        label_selector: str = "",
        field_selector: str = "",
        limit: int = 0,
        propagation_policy: str = "",
    ) -> Obj:
        """Delete all selected objects, or the first `limit` of them."""
        params = _params(labelSelector=label_selector, fieldSelector=field_selector, limit=str(limit or ""))
        options = delete_options(None, propagation_policy, "", "")
        return await self._object("DELETE", path_of(resource, namespace), params=params, body=options)

    async def bind(
        self, namespace: str, pod_name: str, node_name: str, uid: str = "", annotations: Mapping[str, str] | None = None
    ) -> Obj:
        """Bind a pod to a node, and add the annotations to it in the same write."""
        body = _binding(namespace, pod_name, node_name, uid, annotations)
        return await self.create(_PODS, body, namespace, subresource="binding", name=pod_name)

    async def bind_all(self, bindings: Sequence[tuple[Any, ...]]) -> Sequence[ApiError | None]:
        """Bind many pods in one request.

        Each item has the arguments of `bind`; each result is None or that pod's error.

        Raises NotFoundError or ForbiddenError, with nothing bound, if the server is not Windlass or the caller may not
        create `podbindings.windlass.dev`. Use `bind` in that case.
        """
        response = await self.create(_POD_BINDINGS, {"items": [_binding(*binding) for binding in bindings]})
        results = zip(bindings, response["statuses"], strict=True)
        return [None if result["status"] == "Success" else from_status(result, 500) for _, result in results]

    async def evict(
        self, namespace: str, pod_name: str, *, uid: str = "", grace_period_seconds: int | None = None
    ) -> Obj:
        """Evict a pod. Raises TooManyRequestsError while a disruption budget forbids it."""
        options = delete_options(grace_period_seconds, "", uid, "")
        metadata = {"name": pod_name, "namespace": namespace}
        body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata, "deleteOptions": options}
        return await self.create(_PODS, body, namespace, subresource="eviction", name=pod_name)

    async def raw(
        self,
        method: str,
        path: str,
        *,
        params: Mapping[str, str] | None = None,
        body: Any = None,
        headers: Mapping[str, str] | None = None,
    ) -> HttpResponse:
        """Send an arbitrary request and return the response. Raises ApiError for a status of 400 or above."""
        query = list((params or {}).items())
        data = body if isinstance(body, bytes) or body is None else orjson.dumps(body)
        sent = self._headers(headers, has_body=data is not None, writes=method not in {"GET", "HEAD"})
        response = await self.transport.request(HttpRequest(method, path, query, sent, data))
        if response.status >= 400:
            raise error_of(response)
        return response

    async def _object(
        self,
        method: str,
        path: str,
        *,
        params: Sequence[tuple[str, str]] = (),
        body: Any = None,
        headers: Mapping[str, str] | None = None,
    ) -> Obj:
        response = await self.raw(method, path, params=dict(params), body=body, headers=headers)
        try:
            return drop_nulls(orjson.loads(response.body), response.body) if response.body else {}
        except orjson.JSONDecodeError as error:
            raise UnavailableError(f"{method} {path}: the response is not valid JSON") from error

    def _headers(
        self, extra: Mapping[str, str] | None = None, *, has_body: bool = False, writes: bool = False
    ) -> dict[str, str]:
        headers = {"Accept": JSON, "User-Agent": self.user_agent}
        if has_body:
            headers["Content-Type"] = JSON
        if writes and self.fence is not None:
            headers[FENCE_HEADER] = self.fence.header()
        return {**headers, **(extra or {})}


@overload
def list_pages(client: Client, resource: Resource, namespace: str = "", **options: Any) -> AsyncIterator[Obj]: ...


@overload
def list_pages(
    client: Client, resource: Resource[ObjectT], namespace: str = "", **options: Any
) -> AsyncIterator[ObjectList[ObjectT]]: ...


async def list_pages(
    client: Client, resource: Resource[ObjView], namespace: str = "", **options: Any
) -> AsyncIterator[ObjView]:
    """Yield the pages of one consistent list, so that a large one cannot block the event loop.

    `options` are those of `Client.list`. Raises GoneError if the list expires between two pages.
    """
    continue_ = ""
    limit = _PAGE_SIZES.get(resource.plural, PAGE_SIZE)
    while True:
        page = await client.list(resource, namespace, limit=limit, continue_=continue_, **options)
        yield page
        continue_ = (page.get("metadata") or {}).get("continue") or ""
        if not continue_:
            return


_PODS = Resource("", "v1", "pods")
_POD_BINDINGS = Resource("windlass.dev", "v1", "podbindings", namespaced=False)


def _binding(
    namespace: str, pod_name: str, node_name: str, uid: str, annotations: Mapping[str, str] | None = None
) -> Obj:
    metadata: Obj = {"name": pod_name, "namespace": namespace, **({"uid": uid} if uid else {})}
    if annotations:
        metadata["annotations"] = dict(annotations)
    target = {"apiVersion": "v1", "kind": "Node", "name": node_name}
    return {"apiVersion": "v1", "kind": "Binding", "metadata": metadata, "target": target}


def delete_options(
    grace_period_seconds: int | None, propagation_policy: str, uid: str, resource_version: str
) -> dict[str, Any]:
    """Return the DeleteOptions body for these options."""
    options: Obj = {"apiVersion": "v1", "kind": "DeleteOptions"}
    if grace_period_seconds is not None:
        options["gracePeriodSeconds"] = grace_period_seconds
    if propagation_policy:
        options["propagationPolicy"] = propagation_policy
    preconditions = {key: value for key, value in (("uid", uid), ("resourceVersion", resource_version)) if value}
    if preconditions:
        options["preconditions"] = preconditions
    return options


def _params(**params: str) -> list[tuple[str, str]]:
    return [(key, value) for key, value in params.items() if value]


async def _lines(chunks: AsyncIterator[bytes]) -> AsyncIterator[list[bytes]]:
    """Yield a stream's lines, and let other tasks run after every `TURN_BYTES`. An incomplete last line is dropped."""
    from windlass.aio import yield_to_loop  # noqa: PLC0415 - only a watch needs an event loop

    rest = b""
    unbroken = 0
    async for chunk in chunks:
        stream = BytesIO(rest + chunk)  # finds the ends of lines ten times as fast as `split`
        rest = b""
        while lines := stream.readlines(TURN_BYTES):
            rest = b"" if lines[-1].endswith(b"\n") else lines.pop()
            yield [line for line in lines if line != b"\n"]
            unbroken += sum(map(len, lines))
            if unbroken >= TURN_BYTES:
                unbroken = 0
                await yield_to_loop()
        if len(rest) > MAX_LINE_BYTES:
            raise UnavailableError("a line in the watch stream exceeds the maximum object size")


def _events(lines: Sequence[bytes], parser: SharingParser | None) -> Iterator[WatchEvent[Any]]:
    """Parse all lines before yielding any event (see `windlass.aio.yield_to_loop`). Errors are raised in order."""
    events: list[WatchEvent] = []
    try:
        events += (_event(line) if parser is None else _bare_event(line, parser) for line in lines)
    except ApiError:
        yield from events
        raise
    yield from events


def _bare_event(line: bytes, parser: SharingParser) -> WatchEvent:
    """Read an event without its object's managed fields."""
    begin = _EVENT.match(line)
    if begin is not None and line.endswith(b"}\n"):
        try:
            return WatchEvent(begin[1].decode(), parser.parse(line[begin.end() : -2])[0])
        except ValueError:
            pass  # fields follow the object, as other servers may send them: parse the whole line
    event = _event(line)
    metadata = event.object.get("metadata")
    if isinstance(metadata, dict):
        metadata.pop("managedFields", None)
    return event


def _event(line: bytes) -> WatchEvent:
    try:
        event = orjson.loads(line)
        kind = event["type"]
        obj = event["object"]
    except (orjson.JSONDecodeError, KeyError, TypeError) as error:
        raise UnavailableError("a line in the watch stream is not a valid event") from error
    if kind == "ERROR":
        raise from_status(obj, int(obj.get("code") or 500))
    return WatchEvent(kind, drop_nulls(obj, line))
