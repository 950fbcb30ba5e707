"""Apply a schema's defaults to values that were stored before the schema had them."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.report import MAX_DEFAULT_BYTES
from windlass.apimachinery.structural.structure import Structure
from windlass.logs import get_logger

log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Defaults:
    """A schema node with its fields' defaults, and its children that have defaults.

    `nullable` has the fields in `own` for which null is a value. `each` applies to all list items or map values.
    `sizes` has the bytes that each field in `own` adds.
    """

    own: Mapping[str, Any]
    nullable: frozenset[str]
    fields: Mapping[str, Defaults]
    each: Defaults | None
    sizes: Mapping[str, int]

    def fill(self, obj: Any) -> bool:
        """Fill in an object's missing defaults, and return whether there were any.

        An object that they would make too large to store stays as it is. Every server would have to cache it.
        """
        gaps = []
        added_bytes = 0
        for node, value, name in self._gaps(obj):
            gaps.append((value, name, node.own[name]))
            added_bytes += node.sizes[name]
            if added_bytes > MAX_DEFAULT_BYTES:
                metadata = obj.get("metadata") or {}
                log.warning(
                    "defaults_too_large",
                    kind=obj.get("kind"),
                    namespace=metadata.get("namespace"),
                    name=metadata.get("name"),
                )
                return False
        for value, name, default in gaps:
            value[name] = deep_copy_json(default)
        return bool(gaps)

    def _gaps(self, value: Any) -> Iterator[tuple[Defaults, dict[str, Any], str]]:
        """Yield each missing field with its schema node and the object that lacks it."""
        if type(value) is dict:
            for name, below in self.fields.items():
                yield from below._gaps(value.get(name))  # noqa: SLF001 - the same class
            for name in self.own:
                if value.get(name) is None and not (name in self.nullable and name in value):
                    yield self, value, name
        if self.each is not None and type(value) in (dict, list):
            for item in value.values() if type(value) is dict else value:
                yield from self.each._gaps(item)  # noqa: SLF001 - the same class


def defaults_of(structure: Structure) -> Defaults | None:
    """Return the defaults of a compiled schema, None when it has none."""
    own = dict(structure.defaults)
    inside = structure.items or structure.additional
    of_properties = {name: defaults_of(part) for name, part in structure.properties.items()}
    fields = {name: found for name, found in of_properties.items() if found}
    each = defaults_of(inside) if inside else None
    nullable = frozenset(name for name in own if structure.properties[name].nullable)
    return Defaults(own, nullable, fields, each, structure.default_bytes) if own or fields or each else None
