"""Derive the shapes of server-side apply from the list and map types of a structural schema."""

from collections.abc import Iterable, Mapping
from typing import Any

from windlass.apimachinery.apply.shapes import FieldsShape, ItemsShape, KeysShape, SetShape, Typed, UntypedShape
from windlass.apimachinery.apply.steps import FIELD
from windlass.apimachinery.structural.structure import Structure

UNTYPED = UntypedShape()


class OpenFieldsShape(FieldsShape):
    """An object that preserves unknown fields. They have owners too, except for the excluded ones."""

    def __init__(self, fields: Mapping[str, Typed], excluded: Iterable[str] = ()) -> None:
        super().__init__(fields)
        self._excluded = frozenset(excluded)

    def typed(self, name: str) -> tuple[str, Typed] | None:
        """Return the step to a field and its shape."""
        return self._steps.get(name) or (None if name in self._excluded else (FIELD + name, UNTYPED))


def shape_of_structure(structure: Structure) -> Typed:
    """Return the shape of a node's values."""
    schema = structure.schema
    if schema.get("x-kubernetes-map-type") == "atomic":
        return None
    if structure.items is not None:
        return _list_shape(structure, structure.items)
    if structure.additional is not None:
        return KeysShape(shape_of_structure(structure.additional))
    fields = {name: shape_of_structure(part) for name, part in structure.properties.items()}
    if structure.keeps_unknown or structure.embedded:
        return OpenFieldsShape(fields) if fields else UNTYPED
    nullable = [name for name, part in structure.properties.items() if part.schema.get("nullable")]
    return FieldsShape(fields, nullable) if fields else None


def _list_shape(structure: Structure, items: Structure) -> Typed:
    list_type = structure.schema.get("x-kubernetes-list-type")
    if list_type == "set":
        return SetShape()
    if list_type != "map":
        return None
    defaults: dict[str, Any] = dict(items.defaults)
    keys = structure.schema.get("x-kubernetes-list-map-keys") or ()
    return ItemsShape({name: defaults.get(name) for name in keys}, shape_of_structure(items))
