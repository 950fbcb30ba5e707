"""Objects in memory, served to the real client as a `Transport`.

A real API server would take most of a replay's time. This one serves any resource, and stores what it is given.
"""

import asyncio
from collections import defaultdict, deque
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from functools import reduce
from typing import Any, NamedTuple
from urllib.parse import unquote

import orjson

from windlass import Obj, Resource
from windlass.apis.resources import PODS
from windlass.client import Client, HttpRequest, HttpResponse, HttpStream, WatchEvent, response_of
from windlass.clock import Clock, rfc3339
from windlass.errors import AlreadyExistsError, ApiError, ConflictError, NotFoundError
from windlass.objects import apply_json_patch, apply_merge_patch, parse_field_selector, parse_label_selector

HISTORY = 1000
"""How many changes of a resource are kept for a watch that starts after its list."""
SUCCESS = {"kind": "Status", "apiVersion": "v1", "status": "Success"}
JSON_PATCH = "application/json-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"
WATCH_PARAMS = {
    "label_selector": "labelSelector",
    "field_selector": "fieldSelector",
    "resource_version": "resourceVersion",
}

Observer = Callable[[Obj | None, Obj | None], None]
"""Called with an object's old and new state. None means that it does not exist."""


class _Target(NamedTuple):
    """What a request addresses. `resource` is the qualified name."""

    resource: str
    namespace: str = ""
    name: str = ""
    subresource: str = ""


@dataclass(slots=True)
class _Collection:
    objects: dict[tuple[str, str], Obj] = field(default_factory=dict)
    observers: list[Observer] = field(default_factory=list)
    history: deque[tuple[int, Obj | None, Obj | None]] = field(default_factory=lambda: deque(maxlen=HISTORY))


def _parse_path(path: str) -> _Target:
    root, *parts = map(unquote, path.strip("/").split("/"))
    group = parts.pop(0) if root == "apis" and parts else ""
    version, *parts = parts or [""]
    if not parts:
        raise NotFoundError(f"a replay does not serve {path}")
    namespace = ""
    if parts[0] == "namespaces" and len(parts) > 2:
        _, namespace, *parts = parts
    return _Target(Resource(group, version, parts[0]).qualified, namespace, *parts[1:3])


def _target_of(obj: Obj) -> _Target:
    group, _, version = obj["apiVersion"].rpartition("/")
    singular = obj["kind"].lower()
    plural = singular + ("es" if singular.endswith("s") else "s")
    if singular.endswith("y"):
        plural = singular[:-1] + "ies"
    metadata = obj["metadata"]
    return _Target(Resource(group, version, plural).qualified, metadata.get("namespace", ""), metadata["name"])


def _selector(target: _Target, params: Mapping[str, str]) -> Callable[[Obj], bool]:
    """Return a function that tests whether a list or a watch includes an object."""
    labels = parse_label_selector(params.get("labelSelector", ""))
    fields = parse_field_selector(params.get("fieldSelector", ""))
    if not (target.namespace or params.get("labelSelector") or params.get("fieldSelector")):
        return bool  # selects every object, since none is empty

    def is_selected(obj: Obj) -> bool:
        metadata = obj["metadata"]
        if target.namespace and metadata.get("namespace") != target.namespace:
            return False
        values = {path: _field_value(obj, path) for path, _, _ in fields.requirements}
        return labels.matches(metadata.get("labels") or {}) and fields.matches(values)

    return is_selected


def _field_value(obj: Obj, path: str) -> str:
    return str(reduce(lambda parent, key: parent.get(key) or {}, path.split("."), obj) or "")


class MemoryApi:
    """Implements `Transport`. Stored objects are never mutated.

    A deletion is immediate, a subresource writes the whole object, and every patch but a JSON patch is a merge patch.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._collections: defaultdict[str, _Collection] = defaultdict(_Collection)
        self._version = 0

    # -- for the replay

    def add(self, obj: Obj) -> Obj:
        """Create an object, and return it as stored. Raises AlreadyExistsError."""
        return self._create(_target_of(obj), obj)

    def remove(self, obj: Obj) -> None:
        """Delete an object, if it exists."""
        target = _target_of(obj)
        old = self._find(target)
        if old:
            self._commit(target, old, None)

    def observe(self, resource: Resource, observer: Observer) -> None:
        """Call a function for each change of a resource."""
        self._collections[resource.qualified].observers.append(observer)

    # -- for the client

    async def request(self, request: HttpRequest) -> HttpResponse:
        """See `Transport`."""
        try:
            return HttpResponse(200, {}, orjson.dumps(self._respond(request)))
        except ApiError as error:
            return response_of(error)

    @asynccontextmanager
    async def stream(self, request: HttpRequest) -> AsyncIterator[HttpStream]:
        """See `Transport`."""

        async def chunks() -> AsyncIterator[bytes]:
            while True:
                event = await events.get()
                yield orjson.dumps({"type": event.type, "object": event.object}, option=orjson.OPT_APPEND_NEWLINE)

        with self.watching(_parse_path(request.path), dict(request.params)) as events:
            yield HttpStream(200, {}, chunks())

    @contextmanager
    def watching(self, target: _Target, params: Mapping[str, str]) -> Iterator[asyncio.Queue[WatchEvent]]:
        """Return the queue of a watch's events, which have the stored objects themselves."""
        is_selected = _selector(target, params)
        events: asyncio.Queue[WatchEvent] = asyncio.Queue()

        def send(old: Obj | None, new: Obj | None) -> None:
            if new is not None and is_selected(new):
                events.put_nowait(WatchEvent("MODIFIED" if old and is_selected(old) else "ADDED", new))
            elif old is not None and is_selected(old):
                events.put_nowait(WatchEvent("DELETED", new or old))

        collection = self._collections[target.resource]
        seen = int(params.get("resourceVersion") or 0)
        if seen:
            missed = [(old, new) for version, old, new in collection.history if version > seen]
        else:
            missed = [(None, obj) for obj in collection.objects.values()]
        for old, new in missed:
            send(old, new)
        collection.observers.append(send)
        try:
            yield events
        finally:
            collection.observers.remove(send)

    async def close(self) -> None:
        """See `Transport`."""

    def _respond(self, request: HttpRequest) -> Obj:
        target = _parse_path(request.path)
        body: Any = orjson.loads(request.body or b"{}")
        if request.method == "POST":
            return self._post(target, body)
        if request.method == "PATCH":
            return self._patch(target, body, request.headers["Content-Type"])
        if request.method == "PUT":
            return self._update(target, body)
        if target.name:
            return self._get(target) if request.method == "GET" else self._delete(target, body)
        is_selected = _selector(target, dict(request.params))
        items = list(filter(is_selected, self._collections[target.resource].objects.values()))
        if request.method == "DELETE":
            for obj in items:
                self.remove(obj)
        return {"metadata": {"resourceVersion": str(self._version)}, "items": items}

    def _post(self, target: _Target, body: Obj) -> Obj:
        if target.resource == "podbindings.windlass.dev":
            return {"statuses": [self._bind(binding) for binding in body["items"]]}
        if target.subresource == "binding":
            self._bind_pod(target, body)
            return SUCCESS
        if target.subresource == "eviction":
            return self._delete(target, body.get("deleteOptions") or {})
        metadata = body["metadata"]
        name = metadata.get("name") or f"{metadata.get('generateName', '')}{self._version}"
        return self._create(target._replace(name=name), body)

    def _bind(self, binding: Obj) -> Obj:
        metadata = binding["metadata"]
        try:
            self._bind_pod(_Target(PODS.qualified, metadata["namespace"], metadata["name"]), binding)
        except ApiError as error:
            return dict(orjson.loads(response_of(error).body))
        return SUCCESS

    def _bind_pod(self, target: _Target, binding: Obj) -> None:
        pod = self._get(target, binding["metadata"])
        node_name = pod["spec"].get("nodeName")
        if node_name:
            raise ConflictError(f"pod {target.name} is already assigned to node {node_name!r}")
        annotations = {**pod["metadata"].get("annotations", {}), **binding["metadata"].get("annotations", {})}
        bound = {
            **pod,
            "metadata": {**pod["metadata"], "annotations": annotations},
            "spec": {**pod["spec"], "nodeName": binding["target"]["name"]},
            "status": {"phase": "Running", "startTime": rfc3339(self._clock.now())},
        }
        self._commit(target, pod, bound)

    # -- storage

    def _find(self, target: _Target) -> Obj | None:
        return self._collections[target.resource].objects.get((target.namespace, target.name))

    def _get(self, target: _Target, preconditions: Obj | None = None) -> Obj:
        obj = self._find(target)
        if obj is None:
            raise NotFoundError(f'{target.resource} "{target.name}" not found')
        for key in ("uid", "resourceVersion"):
            if preconditions and preconditions.get(key, obj["metadata"][key]) != obj["metadata"][key]:
                raise ConflictError(f'{target.resource} "{target.name}" has another {key}')
        return obj

    def _create(self, target: _Target, obj: Obj) -> Obj:
        if self._find(target):
            raise AlreadyExistsError(f'{target.resource} "{target.name}" already exists')
        metadata = {"uid": f"uid-{self._version:012}", "generation": 1, **obj["metadata"], "name": target.name}
        metadata["creationTimestamp"] = rfc3339(self._clock.now())
        if target.namespace:
            metadata["namespace"] = target.namespace
        return self._commit(target, None, {**obj, "metadata": metadata})

    def _update(self, target: _Target, obj: Obj) -> Obj:
        old = self._get(target, obj["metadata"])
        kept = {key: old["metadata"][key] for key in ("uid", "resourceVersion", "creationTimestamp")}
        new = {**obj, "metadata": {**obj["metadata"], **kept}}
        return old if new == old else self._commit(target, old, new)

    def _patch(self, target: _Target, patch: Any, patch_type: str) -> Obj:
        if patch_type == APPLY_PATCH and not self._find(target):
            return self._create(target, patch)
        apply = apply_json_patch if patch_type == JSON_PATCH else apply_merge_patch
        return self._update(target, apply(self._get(target), patch))

    def _delete(self, target: _Target, options: Obj) -> Obj:
        return self._commit(target, self._get(target, options.get("preconditions")), None)

    def _commit(self, target: _Target, old: Obj | None, new: Obj | None) -> Obj:
        """Store or delete an object, notify the observers, and return its last state."""
        self._version += 1
        collection = self._collections[target.resource]
        key = (target.namespace, target.name)
        last = dict(new or old or {})
        last["metadata"] = {**last["metadata"], "resourceVersion": str(self._version)}
        if new is None:
            old = last
            del collection.objects[key]
        else:
            new = last
            collection.objects[key] = last
        collection.history.append((self._version, old, new))
        for observer in collection.observers:
            observer(old, new)
        return last


class InformerClient(Client):
    """Watches without JSON, which took a quarter of a replay's time. Informers never mutate their objects."""

    transport: MemoryApi

    async def watch(
        self, resource: Resource[Any], namespace: str = "", **options: Any
    ) -> AsyncGenerator[WatchEvent[Any]]:
        """See `Client`."""
        params = {name: options.get(option, "") for option, name in WATCH_PARAMS.items()}
        target = _Target(resource.qualified, namespace if resource.namespaced else "")
        with self.transport.watching(target, params) as events:
            while True:
                yield await events.get()
