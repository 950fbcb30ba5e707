"""Derive the shapes of server-side apply from a kind's schema: `list_type`, `list_map_keys` and `map_type`."""

from functools import lru_cache
from typing import Any

from windlass.apimachinery.apply.shapes import FieldsShape, ItemsShape, KeysShape, SetShape, Typed
from windlass.apimachinery.apply.steps import FIELD
from windlass.apimachinery.apply.structural import UNTYPED, OpenFieldsShape, shape_of_structure
from windlass.apimachinery.decoding.decode import KNOWN_SCHEMAS, struct_of
from windlass.apimachinery.decoding.normal import empty_object
from windlass.apimachinery.plain.values import reads_undeclared
from windlass.apimachinery.schema import ApiField, ListOf, MapOf, Nested, ObjectSchema, Structured
from windlass.caches import transient


@transient
@lru_cache(maxsize=KNOWN_SCHEMAS)
def shape_of(schema: type[ObjectSchema]) -> Typed:
    """Compile a schema."""
    if schema.openapi_map_type == "atomic":
        return None
    return _Lazy(schema)


def field_shape(field: ApiField) -> Typed:
    """Return the shape of one field's values."""
    if isinstance(field, Nested):
        return _Lazy(field.nested_schema) if field.map_type == "granular" else shape_of(field.nested_schema)
    if isinstance(field, MapOf):
        return None if field.map_type == "atomic" else KeysShape(_item_shape(field.value))
    if isinstance(field, ListOf):
        return _list_shape(field)
    return shape_of_structure(field.structure) if isinstance(field, Structured) else None


def _item_shape(item: type[ObjectSchema] | ApiField) -> Typed:
    return shape_of(item) if isinstance(item, type) else field_shape(item)


def _list_shape(field: ListOf) -> Typed:
    if field.list_type == "set":
        return SetShape()
    if field.list_type != "map":
        return None
    defaults: dict[str, Any] = {}
    if isinstance(field.item, type):
        declared = field.item.wire_fields()
        defaults = {name: declared[name].default_value for name in field.list_map_keys if name in declared}
    return ItemsShape({name: defaults.get(name) for name in field.list_map_keys}, _item_shape(field.item))


class _Lazy(FieldsShape):
    """The fields of a schema, each compiled at first use: schemas may refer to themselves."""

    def __init__(self, schema: type[ObjectSchema]) -> None:
        super().__init__({})
        self._fields = schema.wire_fields()
        self._is_open = reads_undeclared(schema)

    def typed(self, name: str) -> tuple[str, Typed] | None:
        """Return the step to a field and its shape."""
        known = self._steps.get(name)
        if known is None and name in self._fields:
            known = self._steps[name] = (FIELD + name, field_shape(self._fields[name]))
        return (FIELD + name, UNTYPED) if known is None and self._is_open else known


UNOWNED_METADATA = frozenset(
    (
        "name",
        "namespace",
        "uid",
        "resourceVersion",
        "creationTimestamp",
        "selfLink",
        "generation",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "managedFields",
    )
)
"""Metadata that the server sets or that identifies the object. No manager owns it."""


@transient
@lru_cache(maxsize=KNOWN_SCHEMAS)
def object_shape(schema: type[ObjectSchema], *, has_status: bool) -> FieldsShape:
    """Return the fields that a write to the object itself can own. `has_status`: the kind has that subresource."""
    excluded = ("apiVersion", "kind", *(("status",) if has_status else ()))
    fields = {name: field_shape(field) for name, field in schema.wire_fields().items() if name not in excluded}
    fields["metadata"] = FieldsShape(_metadata_fields(schema))
    shape = OpenFieldsShape(fields, excluded) if reads_undeclared(schema) else FieldsShape(fields)
    shape.empty = {**empty_object(struct_of(schema)), "metadata": {}}
    return shape


@transient
@lru_cache(maxsize=KNOWN_SCHEMAS)
def status_shape(schema: type[ObjectSchema], metadata: tuple[str, ...]) -> FieldsShape:
    """Return the fields that a write to `status` can own: the status and the named metadata."""
    status = schema.wire_fields().get("status")
    written = {name: shape for name, shape in _metadata_fields(schema).items() if name in metadata}
    return FieldsShape({"metadata": FieldsShape(written), "status": UNTYPED if status is None else field_shape(status)})


def _metadata_fields(schema: type[ObjectSchema]) -> dict[str, Typed]:
    metadata = schema.wire_fields().get("metadata")
    declared = metadata.nested_schema.wire_fields() if isinstance(metadata, Nested) else {}
    return {name: field_shape(field) for name, field in declared.items() if name not in UNOWNED_METADATA}
