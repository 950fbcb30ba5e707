"""What plugins add to the API server itself: resources, commit wrappers, controllers and kind sources.

See docs/extend/api_server.md.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj, ObjView
from windlass.clock import Clock
from windlass.plugin.interfaces.authn import Attributes, ObjectReader, UserInfo

if TYPE_CHECKING:
    from windlass.client.client import Client
    from windlass.client.messages import Transport


class ServerContext(Protocol):
    """One API server process, as a plugin sees it."""

    config: Mapping[str, Any]
    """The plugin's validated configuration section."""
    clock: Clock
    reader: ObjectReader
    """Reads the server's cache without waiting. The cache can lag behind the store."""

    @property
    def client(self) -> Client:
        """An in-process client with an administrator's permissions. Use it only after `build` has returned."""
        ...

    @property
    def data_dir(self) -> Path | None:
        """The data directory, if the server has one. Its workers share it, and it is not replicated or backed up."""
        ...

    def authorize(self, attributes: Attributes) -> None:
        """Raise ForbiddenError unless the cluster's authorizers allow an action."""
        ...

    def peers(self) -> AbstractAsyncContextManager[Mapping[str, Transport]]:
        """Yield transports to the other running API servers, by URL. They have an administrator's permissions."""
        ...

    def shared[T](self, build: Callable[[Any], T]) -> T:
        """Return `build(self)`, which is called once per server. This lets registrations share an object."""
        ...


@dataclass(frozen=True, slots=True)
class ServerRegistration[T]:
    """A named part of the API server. `build` receives a `ServerContext`, and may return None if it is not needed.

    `requires` names the plugins and registrations that it needs, such as `kinds/Pod`. Without one of them it is left
    out, and the server logs why. `replaces` is as in `DriverRegistration`.
    """

    name: str
    build: Callable[[Any], T | None]
    description: str = ""
    replaces: str | Sequence[str] = ()
    requires: Sequence[str] = ()


@dataclass(slots=True)
class ResourceRequest:
    """An authorized request for a `VirtualResource` or a `Subresource`. A write has also passed admission."""

    verb: str
    namespace: str
    """'' for a cluster-scoped resource, and for a list of all namespaces."""
    name: str
    """The name in the path, or else in the body. '' for a list."""
    user: UserInfo
    http: Any
    """The `falcon.asgi.Request`, for query parameters and headers."""
    parent: Obj | None = None
    """A copy of the stored object that a subresource belongs to."""
    obj: Obj | None = None
    """The body of a create or an update, validated and with its defaults."""
    dry_run: bool = False
    """If true, the handler must change nothing."""
    warnings: list[str] = field(default_factory=list)
    """Append to it to send the client a warning."""

    @property
    def client(self) -> Client:
        """An in-process client with the permissions of `user`."""
        client: Client = self.http.context.client
        return client


@dataclass(frozen=True)
class VirtualResource:
    """A resource that handlers serve, and that the server does not store.

    `handlers` maps get, list, create, update and delete to `async def handler(request: ResourceRequest)`. A handler
    returns an object (for list, a list of them), text, or an async iterator of bytes. None means 404 for get, and
    success for a write. It raises an ApiError to reject the request.
    """

    kind: KindDefinition
    handlers: Mapping[str, Callable[..., Awaitable[object]]]


@dataclass(frozen=True)
class Subresource:
    """Serves `NAME/name` below each object of `parent`, which is any stored resource, a CRD's included.

    `handlers` are as in `VirtualResource`, without list. `kind` is that of the request bodies and the results.
    """

    parent: Resource[Any]
    name: str
    handlers: Mapping[str, Callable[..., Awaitable[object]]]
    kind: KindDefinition | None = None


@dataclass(slots=True)
class Write:
    """One attempt to commit a write that has passed admission and validation."""

    operation: str
    """What the request does: CREATE, UPDATE or DELETE. A DELETE that only marks the object has a `new`, and an UPDATE
    that removes the last finalizer has none."""
    kind: KindDefinition
    namespace: str
    name: str
    subresource: str
    new: Obj | None
    """None if the object is removed.

    On entering, a wrapper may fill in what it has reserved, which is not validated.
    """
    old: ObjView | None
    """None for a creation."""
    user: UserInfo
    dry_run: bool
    """If true, check the write but reserve nothing."""


class CommitWrapper(Protocol):
    """Reserves something before a write is committed, and releases it if the commit fails.

    It runs on the event loop, so it must not block. A write that is retried, after a conflict or because its generated
    name is taken, fails first and is then wrapped again.
    """

    def applies_to(self, kind: KindDefinition) -> bool:
        """Return whether `wrap` is called for a kind. The server calls this once per kind."""
        ...

    def wrap(self, write: Any) -> AbstractAsyncContextManager[object] | None:
        """Return a context manager whose body is the commit of a `Write`, or None to skip this one.

        Raise an ApiError on entering to reject the write. A failed commit raises inside the context manager, and is
        not suppressed. After `UnknownOutcomeError` or a cancellation, the object may have been stored.
        """
        ...


class RemoteVersion(NamedTuple):
    """A group version of another server. `openapi` is the URL of its schemas, or ''.

    `resources` are in the form of aggregated discovery. They are None while the server is unavailable.
    """

    group: str
    version: str
    resources: Sequence[Obj] | None = None
    openapi: str = ""

    @property
    def document(self) -> Obj:
        """The version in the aggregated form."""
        freshness = "Stale" if self.resources is None else "Current"
        return {"version": self.version, "resources": self.resources or [], "freshness": freshness}


class KindTable(Protocol):
    """The kinds that an API server serves."""

    async def replace(
        self, old: Sequence[KindDefinition], new: Sequence[KindDefinition], *, ends_watches: bool = True
    ) -> list[KindDefinition]:
        """Serve `new` instead of `old`, which an earlier call returned. Stored objects are not deleted.

        Return the kinds that were added. One whose name is taken is logged and left out.
        """
        ...


class KindSource(Protocol):
    """Decides at run time what the API server serves. Each method is optional."""

    async def sync(self, table: KindTable) -> None:
        """Bring the table in line with the server's cache, which is loaded.

        Concurrent requests call this before discovery and before each lookup of a dynamic or unknown resource. It must
        return quickly if nothing has changed.
        """
        ...

    def declared_by(self, obj: Obj) -> Sequence[KindDefinition]:
        """Return the kinds that a valid object would declare once it is stored. Dry runs call this in a thread."""
        ...

    def remote_versions(self) -> Sequence[RemoteVersion]:
        """Return group versions to list in discovery. The plugin's middleware must respond to their requests."""
        ...
