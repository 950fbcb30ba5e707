"""Apply a schema's defaults to values that were stored before the schema had them."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.structural.structure import Structure


@dataclass(frozen=True, slots=True)
class Defaults:
    """A schema node with its fields' defaults, and its children that have defaults.

    `nullable` has the fields in `own` for which null is a value. `each` applies to all list items or map values.
    """

    own: Mapping[str, Any]
    nullable: frozenset[str]
    fields: Mapping[str, "Defaults"]
    each: "Defaults | None"

    def fill(self, value: Any) -> bool:
        """Fill in a value's missing defaults, and return whether there were any."""
        filled = False
        if type(value) is dict:
            for name, below in self.fields.items():
                filled |= below.fill(value.get(name))
            for name, default in self.own.items():
                if value.get(name) is None and not (name in self.nullable and name in value):
                    value[name] = deep_copy_json(default)
                    filled = True
        if self.each is not None and type(value) in (dict, list):
            for item in value.values() if type(value) is dict else value:
                filled |= self.each.fill(item)
        return filled


def defaults_of(structure: Structure) -> Defaults | None:
    """Return the defaults of a compiled schema, None when it has none."""
    own = dict(structure.defaults)
    inside = structure.items or structure.additional
    of_properties = {name: defaults_of(part) for name, part in structure.properties.items()}
    fields = {name: found for name, found in of_properties.items() if found}
    each = defaults_of(inside) if inside else None
    nullable = frozenset(name for name in own if structure.properties[name].nullable)
    return Defaults(own, nullable, fields, each) if own or fields or each else None
