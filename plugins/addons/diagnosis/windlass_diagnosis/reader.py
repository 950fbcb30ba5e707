"""Reads the cluster for one diagnosis, as its caller.

The dashboard repeats the diagnosis every few seconds, so its cost has limits. Lists are read page by page and not kept,
a lookup is made only once, and requests to nodes are counted. What is forbidden or over a limit goes into `skipped`.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple, cast

import orjson

from windlass import ApiError, Clock, NotFoundError, Obj, ObjView, Resource, WindlassError
from windlass.apis.resources import EVENTS
from windlass.client import Client, list_pages
from windlass.clock import is_future, parse_rfc3339
from windlass.errors import BadRequestError
from windlass.typed import ObjectT
from windlass_kinds.objects.firewalls import NodeFirewalls

MAX_LOOKUPS = 1000
MAX_NODE_REQUESTS = {"log": 25, "sockets": 50, "glance": 10, "history": 25}
NODE_REQUEST_SECONDS = 3.0
ALL_NODE_REQUESTS_SECONDS = 8.0
"""A node that is down must not delay the diagnosis that reports it."""
LOG_LINES = 10
LONG_LOG_LINES = 300
LOG_BYTES = 64 * 1024
GLANCE_SECONDS = 60
HISTORY = "/history.windlass.dev/v1/pods"
NARROW = "diagnose a namespace or one object to check the rest"


class UnreadableError(WindlassError):
    """A read was forbidden or has failed, and is listed in `skipped`. A check that does not catch it ends."""

    resource = "related objects"


class Socket(NamedTuple):
    """A listening TCP socket."""

    address: str
    port: int


class ClusterReader:
    """What a check may read besides its object. Results are shared between checks, and must not be changed."""

    wording_hook: Callable[..., object] = staticmethod(lambda **_: None)
    firewalls: NodeFirewalls | None = None
    """Does not need the right to read Nodes, because it tells only about the ports of an object that the caller has."""

    def __init__(
        self, client: Client, clock: Clock, *, is_narrow: bool = False, subject: Mapping[str, str] | None = None
    ) -> None:
        self.now = clock.now()
        self.skipped: dict[str, str] = {}
        """The first reason for which each resource could not be read."""
        self.explained: set[Hashable] = set()
        """The keys of faults that a check has reported, so that it need not examine further pods with the same."""
        self.counts: Counter[str] = Counter()
        """For checks that limit how often they do something expensive."""
        self.wordings: dict[str, Any] = {}
        """The results of `wording_hook`, by the object's uid."""
        self._client = client
        self._clock = clock
        self._results: dict[Hashable, Any] = {}
        self._failures: dict[Hashable, tuple[str, str]] = {}
        self._node_requests: Counter[str] = Counter()
        self._node_seconds: defaultdict[bool, float] = defaultdict(float)  # of the history, and of the rest
        self._is_narrow = is_narrow
        self._subject = subject or {}  # the history's parameters for what is diagnosed

    def seconds_since(self, timestamp: str | None) -> float:
        """Return the age of an API timestamp, or 0 for None.

        One that a wrong clock has dated in the future counts as that long ago. As a recent one, it would hide a
        problem.
        """
        moment = parse_rfc3339(timestamp) if timestamp else self.now
        seconds = (self.now - moment).total_seconds()
        return -seconds if is_future(moment, self.now) else seconds

    def age(self, obj: ObjView) -> float:
        """Return the seconds since an object was created."""
        return self.seconds_since(obj["metadata"].get("creationTimestamp"))

    async def get(self, resource: Resource[ObjectT], name: str, namespace: str = "") -> ObjectT | None:
        """Return an object, or None if it does not exist. Raises UnreadableError."""

        async def read() -> ObjectT | None:
            try:
                return await self._client.get(resource, name, namespace)
            except NotFoundError:
                return None
            except ApiError as error:
                raise self.skip(resource.plural, error.message) from error

        if not _is_possible(name) or (resource.namespaced and not _is_possible(namespace)):
            return None
        return await self.once(("get", resource, namespace, name), read)

    async def find(
        self, resource: Resource[ObjectT], namespace: str = "", label_selector: str = ""
    ) -> Sequence[ObjectT]:
        """Return the objects of a namespace that match the selector. Raises UnreadableError."""

        async def read() -> list[ObjectT]:
            return [_lean(obj) async for obj in self.scan(resource, namespace, label_selector=label_selector)]

        return await self.once(("find", resource, namespace, label_selector), read)

    async def scan(self, resource: Resource[ObjectT], namespace: str = "", **options: Any) -> AsyncIterator[ObjectT]:
        """Yield objects without keeping them. `options` are those of `Client.list`. Raises UnreadableError."""
        try:
            async for page in list_pages(self._client, resource, namespace, **options):
                kind = page["kind"].removesuffix("List")
                for obj in page["items"]:
                    yield cast("ObjectT", {"apiVersion": resource.api_version, "kind": kind, **obj})
        except ApiError as error:
            raise self.skip(resource.plural, error.message) from error

    async def text(self, path: str, **params: str) -> str:
        """Return the response for a path that is no resource. Raises UnreadableError."""
        try:
            return (await self._client.raw("GET", path, params=params)).body.decode(errors="replace")
        except ApiError as error:
            raise self.skip(path, error.message) from error

    async def warnings(self, obj: ObjView, *reasons: str) -> list[Obj]:
        """Return an object's readable Warning events, newest first: all, or those with these reasons."""
        events = await self._events(obj, "type=Warning")
        return [event for event in events if not reasons or event.get("reason") in reasons]

    async def kills(self, pod: ObjView) -> list[Obj]:
        """Return the events in which a node reports that it stops a container of a pod, newest first."""
        return await self._events(pod, "reason=Killing")

    async def records(self, **filters: str) -> Sequence[Obj]:
        """Return the history's newest records of deleted pods that belong to the diagnosis, if they can be read."""
        return list((await self._from_history("", {**self._subject, "deleted": "true", **filters})).get("items", ()))

    async def deleted_pod(self, record: Obj) -> Obj | None:
        """Return a crashed pod as it last was, with its `record`, or None if it cannot be read."""
        pod = (await self._from_history(f"/{record['uid']}", {"namespace": record["namespace"]})).get("pod")
        return pod and {"apiVersion": "v1", "kind": "Pod", **pod, "record": record}

    async def log(self, pod: ObjView, container: str, *, previous: bool = False) -> list[str] | None:
        """Return the last lines of a container's log, or None if it cannot be read."""
        lines = await self.long_log(pod, container, previous=previous)
        return None if lines is None else lines[-LOG_LINES:]

    async def long_log(
        self, pod: ObjView, container: str, *, previous: bool = False, since: str = ""
    ) -> list[str] | None:
        """Return enough of a container's log for an error with its stack trace, or None if it cannot be read."""
        body = b""
        # The limit in bytes cuts off the end, which matters most. So fewer lines are requested until they fit.
        for count in (LONG_LOG_LINES, 5 * LOG_LINES, LOG_LINES):
            params = {"container": container, "previous": str(previous).lower(), "tailLines": str(count)}
            response = await self._from_node(pod, "log", params | {"limitBytes": str(LOG_BYTES), "sinceTime": since})
            if response is None:
                return None
            body = response
            if len(body) < LOG_BYTES:
                break
        return _lines(body)

    @property
    def may_glance(self) -> bool:
        """Whether `glance` reads any more logs."""
        return self._is_narrow and self._node_requests["glance"] < MAX_NODE_REQUESTS["glance"]

    async def glance(self, pod: ObjView, container: str) -> list[str]:
        """Return the newest lines of a container that seems healthy.

        Only a few such logs are read, and none in a diagnosis of the whole cluster.
        """
        body = None
        if self.may_glance and not is_simulated(pod):
            limits = {"tailLines": str(LOG_LINES), "limitBytes": str(LOG_BYTES), "sinceSeconds": str(GLANCE_SECONDS)}
            with self.optional():
                body = await self._from_node(pod, "log", {"container": container, **limits}, budget="glance")
        return _lines(body or b"")

    async def sockets(self, pod: ObjView) -> list[Socket] | None:
        """Return the TCP sockets that listen in a pod's network, or None if unknown. Nothing is sent to the pod."""
        # A runtime class may be a sandbox with its own network stack, whose sockets the node's kernel does not see.
        if pod["spec"].get("hostNetwork") or pod["spec"].get("runtimeClassName") or is_simulated(pod):
            return None
        body = await self._from_node(pod, "sockets", {})
        if body is None:
            return None
        return [Socket(entry["address"], entry["port"]) for entry in orjson.loads(body)["listening"]]

    async def once[T](self, key: Hashable, read: Callable[[], Awaitable[T]]) -> T:
        """Return the result of `read`, which is called once for each key. Raises UnreadableError."""
        if key in self._failures:
            raise self.skip(*self._failures[key])
        if key not in self._results:
            if len(self._results) + len(self._failures) >= MAX_LOOKUPS:
                raise self.skip("related objects", f"only {MAX_LOOKUPS} were read; {NARROW}")
            try:
                self._results[key] = await read()
            except UnreadableError as error:
                self._failures[key] = error.resource, str(error)  # the error would be a cycle, through its traceback
                raise
        return self._results[key]  # type: ignore[no-any-return]

    def skip(self, resource: str, message: str) -> UnreadableError:
        """Record that something could not be checked, and return an error to raise."""
        self.skipped.setdefault(resource, message)
        error = UnreadableError(message)
        error.resource = resource
        return error

    @contextmanager
    def optional(self) -> Iterator[None]:
        """Enclose reads that only add detail. One that fails ends the block, and is not listed in `skipped`."""
        skipped = dict(self.skipped)
        try:
            with suppress(UnreadableError):
                yield
        finally:
            self.skipped = skipped

    async def _events(self, obj: ObjView, selector: str) -> list[Obj]:
        namespace = obj["metadata"].get("namespace", "")

        async def read() -> Mapping[str, list[Obj]]:
            by_uid = defaultdict(list)
            async for event in self.scan(EVENTS, namespace, field_selector=selector):
                by_uid[event["involvedObject"].get("uid", "")].append(_lean(event))
            return by_uid

        events: list[Obj] = []
        with suppress(UnreadableError):
            events = (await self.once(("events", selector, namespace), read)).get(obj["metadata"]["uid"], [])
        return sorted(events, key=time_of, reverse=True)

    async def _from_history(self, path: str, params: Mapping[str, str]) -> Obj:
        async def read() -> Obj:
            with suppress(ApiError):  # the server may keep no history
                return dict(orjson.loads((await self._client.raw("GET", HISTORY + path, params=params)).body))
            return {}

        with self.optional():
            return await self.once((HISTORY, path, *params.items()), read)
        return {}

    async def _from_node(
        self, pod: ObjView, subresource: str, params: Mapping[str, str], budget: str = ""
    ) -> bytes | None:
        path = "/api/v1/namespaces/{namespace}/pods/{name}/".format_map(pod["metadata"]) + subresource
        if "record" in pod:  # its name may be another pod's by now
            path = f"{HISTORY}/{pod['metadata']['uid']}/{subresource}"
            params = {**params, "namespace": pod["metadata"]["namespace"]}
            budget = "history"
        params = {name: value for name, value in params.items() if value}
        try:
            return await self.once((path, *params.values()), lambda: self._request(path, params, budget or subresource))
        except UnreadableError:
            return None

    async def _request(self, path: str, params: Mapping[str, str], budget: str) -> bytes | None:
        resource = f"pods/{path.rpartition('/')[2]}"
        made = self._node_requests[budget]
        if made >= MAX_NODE_REQUESTS[budget] or self._node_seconds[budget == "history"] >= ALL_NODE_REQUESTS_SECONDS:
            raise self.skip(resource, f"only {made} pods were queried; {NARROW}")
        self._node_requests[budget] += 1
        started = self._clock.monotonic()
        try:
            async with asyncio.timeout(NODE_REQUEST_SECONDS):
                return (await self._client.raw("GET", path, params=params)).body
        except BadRequestError, NotFoundError:  # the pod has changed since it was read, or has nothing to show
            return None
        except ApiError as error:
            raise self.skip(resource, error.message) from error
        except TimeoutError as error:
            raise self.skip(resource, f"a node did not respond within {NODE_REQUEST_SECONDS:g} s") from error
        finally:
            self._node_seconds[budget == "history"] += self._clock.monotonic() - started


def _lean(obj: ObjectT) -> ObjectT:
    """Drop the managed fields of an object that is kept. They are about half of its size."""
    obj["metadata"].pop("managedFields", None)
    return obj


def _lines(log: bytes) -> list[str]:
    """Split a log. A carriage return within a line stays, because it shows a script with Windows line endings."""
    lines = log.decode(errors="replace").removesuffix("\n").split("\n") if log else []
    return [line.removesuffix("\r") for line in lines[-LONG_LOG_LINES:]]


def _is_possible(name: str) -> bool:
    """Return whether an object can have this name. Any other would address a different path."""
    return name not in ("", ".", "..") and "/" not in name


def time_of(event: ObjView) -> str:
    """Return when an event last occurred."""
    return str(event.get("lastTimestamp") or event.get("eventTime") or event["metadata"]["creationTimestamp"])


def is_simulated(pod: ObjView) -> bool:
    """Return whether the `hollow` runtime only simulates a pod's containers."""
    statuses = (pod.get("status") or {}).get("containerStatuses") or ()
    return any(status.get("containerID", "").startswith("hollow://") for status in statuses)
