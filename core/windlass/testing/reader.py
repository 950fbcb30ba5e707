"""An `ObjectReader` in memory, for unit tests of authenticators, authorizers and admission plugins."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.selectors import parse_field_selector
from windlass.testing.kinds import builtin_scheme


class FakeReader:
    """Implements `ObjectReader`. Resources are named `pods`, or `plural.group` outside the core group."""

    def __init__(self) -> None:
        self.objects: dict[tuple[str, str, str], Mapping[str, Any]] = {}
        self._history: dict[str, list[tuple[str, str]]] = {}

    def put(self, resource: str, obj: Mapping[str, Any]) -> None:
        """Add or replace an object."""
        place = obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
        self.objects[resource, *place] = obj
        self._history.setdefault(resource, []).append(place)

    def remove(self, resource: str, namespace: str, name: str) -> None:
        """Remove an object. Raises KeyError."""
        del self.objects[resource, namespace, name]
        self._history[resource].append((namespace, name))

    def get(self, resource: str, namespace: str, name: str) -> Mapping[str, Any] | None:
        """See `ObjectReader.get`."""
        return self.objects.get((resource, namespace, name))

    def list(self, resource: str, namespace: str = "", field_selector: str = "") -> Sequence[Mapping[str, Any]]:
        """See `ObjectReader.list`. A selector may name any field."""
        selector = parse_field_selector(field_selector)
        return [
            self.objects[key]
            for key in sorted(self.objects)
            if key[0] == resource
            and namespace in ("", key[1])
            and selector.matches({path: _text_at(self.objects[key], path) for path, _, _ in selector.requirements})
        ]

    def changed(self, resource: str, since: int) -> tuple[int, Iterable[tuple[str, str]] | None]:
        """See `ObjectReader.changed`."""
        history = self._history.get(resource, [])
        return len(history), None if since < 0 else history[since:]

    def resource_of(self, api_version: str, kind: str) -> Resource | None:
        """See `ObjectReader.resource_of`. It knows the built-in kinds."""
        found = builtin_scheme().by_kind(api_version, kind)
        return None if found is None else found.resource


def _text_at(value: Any, path: str) -> str:
    for name in path.split("."):
        value = value.get(name) if isinstance(value, Mapping) else None
    return "" if value is None else str(value)
