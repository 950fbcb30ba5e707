"""Finds the kind that a user means by `po`, `Pod`, `deployments.apps` or `all`."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property

from windlass import Obj, Resource, WindlassError
from windlass.client.messages import path_of
from windlass.version import missing_kind_hint

AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"


@dataclass(frozen=True, slots=True)
class Kind:
    """A kind in one API version, as discovery describes it."""

    resource: Resource
    kind: str
    aliases: tuple[str, ...] = ()
    """The singular name and the short names."""
    categories: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ()
    subresources: tuple[str, ...] = ()

    @property
    def names(self) -> tuple[str, ...]:
        """Every name of the kind, without its group."""
        return (self.resource.plural, self.kind.lower(), *self.aliases)

    @property
    def key(self) -> str:
        """The kind with its group, such as `deployment.apps`."""
        return f"{self.kind.lower()}.{self.resource.group}".removesuffix(".")

    def label(self, name: str) -> str:
        """Return an object's name as kubectl prints it: `deployment.apps/web`."""
        return f"{self.key}/{name}"

    def path(self, namespace: str = "", name: str = "", subresource: str = "") -> str:
        """Return the URL path of a collection, an object or a subresource."""
        return path_of(self.resource, namespace, name, subresource)

    def is_named(self, text: str) -> bool:
        """Return whether `text` is NAME, NAME.GROUP or NAME.VERSION.GROUP."""
        name, _, qualifier = text.lower().partition(".")
        group = self.resource.group
        version = self.resource.version
        return name in self.names and qualifier in ("", group, f"{version}.{group}")


class Kinds:
    """The kinds that a server has. The core group takes precedence, so the others are requested only if needed."""

    def __init__(self, get: Callable[..., Obj]) -> None:
        self._get = get

    def __iter__(self) -> Iterator[Kind]:
        """Yield every version of every kind, the preferred version first."""
        yield from self._core
        yield from self._grouped

    def find(self, text: str) -> Kind:
        """Return the kind with this name. Raises WindlassError, which suggests a similar name."""
        for kind in self:
            if kind.is_named(text):
                return kind
        from difflib import get_close_matches  # noqa: PLC0415 - only an error needs it

        similar = get_close_matches(text.lower(), [name for kind in self for name in kind.names], n=1, cutoff=0.75)
        advice = f'did you mean "{similar[0]}"?' if similar else missing_kind_hint() or "name an object as KIND/NAME"
        raise WindlassError(f'the server doesn\'t have a resource type "{text}"; {advice}')

    def of_type(self, api_version: str, name: str) -> Kind:
        """Return the kind of an object. Raises WindlassError."""
        for kind in self:
            if (kind.resource.api_version, kind.kind) == (api_version, name):
                return kind
        raise WindlassError(f'no matches for kind "{name}" in version "{api_version}"')

    def expand(self, text: str) -> list[Kind]:
        """Return the kinds of a comma-separated list of names and categories."""
        found: dict[str, Kind] = {}
        for name in filter(None, text.split(",")):
            for kind in self._of_category(name) or [self.find(name)]:
                found.setdefault(kind.key, kind)
        return list(found.values()) or [self.find(text)]

    def _of_category(self, name: str) -> list[Kind]:
        if any(kind.is_named(name) for kind in self):
            return []
        return [kind for kind in self if name in kind.categories]

    @cached_property
    def _core(self) -> list[Kind]:
        return self._discover("/api")

    @cached_property
    def _grouped(self) -> list[Kind]:
        return self._discover("/apis")

    def _discover(self, path: str) -> list[Kind]:
        return [
            _kind(group["metadata"].get("name", ""), version["version"], entry)
            for group in self._get(path, headers={"Accept": AGGREGATED}).get("items", ())
            for version in group.get("versions") or ()
            for entry in version.get("resources") or ()
            if entry.get("responseKind")
        ]


def _kind(group: str, version: str, entry: Obj) -> Kind:
    return Kind(
        Resource(group, version, entry["resource"], namespaced=entry["scope"] == "Namespaced"),
        entry["responseKind"]["kind"],
        aliases=tuple(filter(None, (entry.get("singularResource"), *(entry.get("shortNames") or ())))),
        categories=tuple(entry.get("categories") or ()),
        verbs=tuple(entry.get("verbs") or ()),
        subresources=tuple(child["subresource"] for child in entry.get("subresources") or ()),
    )
