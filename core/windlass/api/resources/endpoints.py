"""The table of the resources and subresources that plugins serve, and the forms that only built-in plugins register."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field

from windlass.api.http.request import ApiRequest
from windlass.api.http.response import Pending, Response
from windlass.apimachinery.scheme import KindDefinition, Scheme
from windlass.apimachinery.subresources import GENERIC, Description
from windlass.plugin.apiserver import Subresource, VirtualResource
from windlass.registry.registry import Registry

ResourceKey = tuple[str, str, str]
"""Group, version and plural."""
Handle = Callable[[ApiRequest, Registry], Awaitable[Response | Pending]]
VirtualHandle = Callable[[ApiRequest], Awaitable[Response | Pending]]


@dataclass(frozen=True)
class RawResource(VirtualResource):
    """Its handlers are `VirtualHandle`s, which read and check the request themselves.

    Discovery lists `kind.verbs` if they are set, so a handler for another verb can explain its 405.
    """


@dataclass(frozen=True)
class RawSubresource(Subresource):
    """Its handlers are `Handle`s, which read and admit the request themselves.

    `description` replaces the one that follows from `kind` and `handlers`. Discovery and OpenAPI omit a `hidden` one.
    """

    description: Description | None = None
    hidden: bool = False


@dataclass(frozen=True, slots=True)
class Virtual:
    """A served virtual resource. `kind.verbs` are those that discovery lists."""

    kind: KindDefinition
    handlers: Mapping[str, VirtualHandle]


@dataclass(slots=True)
class Endpoints:
    """Filled once, before the server's middleware, routes and controllers are built."""

    virtual: dict[ResourceKey, Virtual] = field(default_factory=dict)
    subresources: dict[tuple[str, str, str, str], Mapping[str, Handle]] = field(default_factory=dict)
    """The handlers of each verb, by the parent's key and the subresource's name."""
    descriptions: dict[ResourceKey, dict[str, Description]] = field(default_factory=dict)

    @property
    def kinds(self) -> list[KindDefinition]:
        """The kinds that are served but never stored."""
        return [resource.kind for resource in self.virtual.values()]

    @property
    def subresource_names(self) -> frozenset[str]:
        """The names of all subresources that any kind can have."""
        return frozenset(GENERIC) | {name for *_, name in self.subresources}


def kinds_with(scheme: Scheme, subresource: str) -> list[KindDefinition]:
    """Return the kinds that list a subresource, which include those of third parties."""
    return [kind for kind in scheme if subresource in kind.subresources]
