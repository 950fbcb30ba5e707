"""Convert schemas to OpenAPI definitions."""

from collections.abc import Iterable, Mapping
from enum import Enum
from typing import Any

from windlass.apimachinery.openapi.meta_types import INT_OR_STRING, LIST_META, MICRO_TIME, QUANTITY, TIME
from windlass.apimachinery.schema import (
    AnyValue,
    ApiField,
    Either,
    Int,
    IntOrString,
    ListOf,
    MapOf,
    MicroTime,
    Nested,
    ObjectSchema,
    Quantity,
    Str,
    Structured,
    Time,
)
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.structural.publishing import published
from windlass.apimachinery.structural.structure import KEEPS_UNKNOWN

Json = dict[str, Any]

_NAMED_SCALARS: tuple[tuple[type[ApiField], str], ...] = (
    (MicroTime, MICRO_TIME),
    (Time, TIME),
    (Quantity, QUANTITY),
    (IntOrString, INT_OR_STRING),
)


class OpenApiVersion(Enum):
    """The OpenAPI version. It determines the path of definitions, and how a reference carries a description."""

    V2 = "#/definitions/"
    V3 = "#/components/schemas/"


def definition_name(schema: type[ObjectSchema], kind: KindDefinition | None = None) -> str:
    """Return the published name of a schema, `io.k8s.api.core.v1.Pod`.

    A third party's schema without `openapi_name` and `openapi_prefix` is named after its kind's group and version, or
    after its module.
    """
    if schema.openapi_name:
        return schema.openapi_name
    plain = schema.__name__.removesuffix("Schema")
    is_inherited = kind is not None and kind.third_party and schema.openapi_prefix.startswith("io.k8s.apimachinery.")
    if schema.openapi_prefix and not is_inherited:
        return f"{schema.openapi_prefix}.{plain}"
    if kind is not None and kind.group:
        return ".".join([*reversed(kind.group.split(".")), kind.version, kind.kind])
    return f"{schema.__module__}.{plain}"


def gvk(kind: KindDefinition, suffix: str = "") -> Json:
    """Return `x-kubernetes-group-version-kind` of a kind or, with a suffix, of its list."""
    return {"group": kind.group, "kind": kind.kind + suffix, "version": kind.version}


class Definitions:
    """Collects the definitions of kinds and of all that they refer to."""

    def __init__(self, flavor: OpenApiVersion) -> None:
        self._flavor = flavor
        self.found: dict[str, Json] = {}

    def reference(self, name: str) -> Json:
        """Return a reference to a definition."""
        return {"$ref": self._flavor.value + name}

    def add_kinds(self, kinds: Iterable[KindDefinition]) -> None:
        """Add each kind, its list and everything below them."""
        for kind in kinds:
            name = self.add(kind.schema, kind)
            self.found[name].setdefault("x-kubernetes-group-version-kind", []).append(gvk(kind))
            if kind.custom and kind.schema.keeps_unknown and self._flavor is OpenApiVersion.V2:
                self.found[name].pop(KEEPS_UNKNOWN, None)  # Kubernetes publishes only the type
            elif kind.schema.__doc__:
                # Only kinds: kubectl explain prints a type's description below that of the field that has it.
                self.found[name]["description"] = " ".join(kind.schema.__doc__.split())
            self.found[f"{name}List"] = self._list_definition(kind, name)

    def add(self, schema: type[ObjectSchema], kind: KindDefinition | None = None) -> str:
        """Add a schema, once; return its name."""
        name = definition_name(schema, kind)
        if name in self.found:
            return name
        definition: Json = {"type": "object"}
        self.found[name] = definition  # before its fields: they may refer back
        fields = schema.wire_fields()
        definition["properties"] = {key: self._property(field) for key, field in fields.items()}
        required = sorted(
            key for key, field in fields.items() if field.published_required and not self._hides_null(field)
        )
        if required:
            definition["required"] = required
        if schema.keeps_unknown:
            definition[KEEPS_UNKNOWN] = True
            # A client that validates with v2 rejects every field that is not listed.
            if self._flavor is OpenApiVersion.V2:
                del definition["properties"]
                definition.pop("required", None)
        if schema.openapi_map_type:
            definition["x-kubernetes-map-type"] = schema.openapi_map_type
        return name

    def _hides_null(self, field: ApiField) -> bool:
        """Return whether a client would take the field's valid null for a missing value."""
        return (
            self._flavor is OpenApiVersion.V2
            and isinstance(field, Structured)
            and bool(field.structure.schema.get("nullable"))
        )

    def _list_definition(self, kind: KindDefinition, name: str) -> Json:
        return {
            "type": "object",
            "description": f"A list of {kind.kind} objects.",
            "required": ["items"],
            "properties": {
                "apiVersion": {"type": "string", "description": "Group and version that the list is written in."},
                "items": {"type": "array", "items": self.reference(name), "description": "The objects."},
                "kind": {"type": "string", "description": "Name of the list's kind."},
                "metadata": self._described(self.reference(LIST_META), "Metadata of the list."),
            },
            "x-kubernetes-group-version-kind": [gvk(kind, "List")],
        }

    def _described(self, reference: Json, description: str) -> Json:
        if self._flavor is OpenApiVersion.V2:
            return {**reference, "description": description}
        return {"allOf": [reference], "description": description}

    def _property(self, field: ApiField) -> Json:
        if isinstance(field, Structured):
            return published(field.structure.schema, v3=self._flavor is OpenApiVersion.V3)
        result = self._value(field)
        result = (
            self._described(result, field.description)
            if "$ref" in result
            else {**result, "description": field.description}
        )
        if field.default_value is not None:
            result["default"] = field.default_value
        strategy = getattr(field, "patch_strategy", "")
        if strategy:
            result["x-kubernetes-patch-strategy"] = strategy
        if isinstance(field, ListOf):
            result.update(_list_extensions(field))
        if isinstance(field, MapOf | Nested) and field.map_type:
            result["x-kubernetes-map-type"] = field.map_type
        return result

    def _value(self, field: ApiField) -> Json:
        """Return the schema of a field's values, without the field's description."""
        if field.origin is None:
            return self._declared_value(field)
        if isinstance(field, Nested | ListOf | MapOf):
            return {**field.published, **self._declared_value(field)}
        return dict(field.published) or {KEEPS_UNKNOWN: True}

    def _declared_value(self, field: ApiField) -> Json:
        for cls, name in _NAMED_SCALARS:
            if isinstance(field, cls):
                return self.reference(name)
        if isinstance(field, Nested):
            return self.reference(self.add(field.nested_schema))
        if isinstance(field, ListOf):
            return _with_limits(
                {"type": "array", "items": self._item(field.item)},
                minItems=field.min_items or None,
                maxItems=field.max_items,
            )
        if isinstance(field, MapOf):
            return {"type": "object", "additionalProperties": self._item(field.value)}
        if isinstance(field, AnyValue) and self._flavor is OpenApiVersion.V2:
            return {}  # with a type, a client that validates would reject `default: 1` in a CRD
        return _scalar(field)

    def _item(self, item: type[ObjectSchema] | ApiField) -> Json:
        if isinstance(item, type):
            return self.reference(self.add(item))
        result = self._value(item)
        return {**result, "default": ""} if result == {"type": "string"} and item.origin is None else result


def _scalar(field: ApiField) -> Json:
    if isinstance(field, Either):
        return {}
    result: Json = {"type": field.openapi_type}
    if field.openapi_format:
        result["format"] = field.openapi_format
    if isinstance(field, AnyValue):
        return result
    if isinstance(field, Int):
        result["format"] = f"int{field.bits}"
        return _with_limits(result, minimum=field.minimum, maximum=field.maximum)
    if isinstance(field, Str):
        pattern = f"^(?:{field.pattern.pattern})$" if field.pattern else None
        enum = list(field.enum) if field.enum else None
        return _with_limits(
            result, enum=enum, pattern=pattern, minLength=field.min_length or None, maxLength=field.max_length
        )
    return result


def _with_limits(result: Json, **limits: Any) -> Json:
    return result | {key: value for key, value in limits.items() if value is not None}


def _list_extensions(field: ListOf) -> Mapping[str, Any]:
    result: Json = {"x-kubernetes-list-type": field.list_type}
    if field.patch_merge_key:
        result["x-kubernetes-patch-merge-key"] = field.patch_merge_key
    if field.list_map_keys:
        result["x-kubernetes-list-map-keys"] = list(field.list_map_keys)
    return result
