"""CEL's static types, and how they derive from structural schemas."""

import base64
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, timedelta
from typing import Any, NamedTuple

from windlass.apimachinery import durations
from windlass.apimachinery.structural.formats import duration_seconds
from windlass.apimachinery.structural.structure import EMBEDDED, Schema
from windlass.apimachinery.structural.validation import INT_OR_STRING


class Type(NamedTuple):
    """A CEL type. `item` is that of a list's items or a map's values. `fields` are an object's, or None for any.

    `read` converts a JSON value to the CEL value. It is None if they are the same.
    """

    name: str
    item: "Type | None" = None
    fields: "Mapping[str, Schema] | None" = None
    read: Callable[[Any], Any] | None = None


DYN, BOOL, INT, STRING, NULL = Type("dyn"), Type("bool"), Type("int"), Type("string"), Type("null_type")
DOUBLE = Type("double", read=float)
LIST, MAP = Type("list", DYN), Type("map", DYN)
KNOWN = frozenset(
    {
        "bool",
        "int",
        "double",
        "string",
        "list",
        "map",
        "object",
        "google.protobuf.Timestamp",
        "google.protobuf.Duration",
    }
)
_META: Schema = {"type": "object", "properties": {"name": {"type": "string"}, "generateName": {"type": "string"}}}
TYPED: Mapping[str, Schema] = {"apiVersion": {"type": "string"}, "kind": {"type": "string"}, "metadata": _META}
"""The type and metadata fields that an expression can read in every object."""


def read_time(text: str) -> datetime:
    """Parse a timestamp. A date means midnight in UTC."""
    if "T" not in text.upper():
        return datetime.combine(date.fromisoformat(text), datetime.min.time(), UTC)
    return datetime.fromisoformat(text)


def read_duration(text: str) -> timedelta:
    """Parse a duration in Go's syntax."""
    return timedelta(seconds=durations.parse(text))


TIMESTAMP = Type("google.protobuf.Timestamp", read=read_time)
DURATION = Type("google.protobuf.Duration", read=read_duration)
_FORMATS = {
    "date-time": TIMESTAMP,
    "date": TIMESTAMP,
    "duration": DURATION._replace(read=lambda text: timedelta(seconds=duration_seconds(text))),
    "byte": Type("bytes", read=base64.b64decode),
}
_SCALARS = {"boolean": BOOL, "integer": INT, "number": DOUBLE}


def type_of_schema(schema: Schema, *, root: bool = False) -> Type:
    """Return the type that expressions see. `root`: the schema of whole objects."""
    kind = schema.get("type")
    if schema.get(INT_OR_STRING) or kind is None:
        return DYN
    if kind == "string":
        return _FORMATS.get(schema.get("format") or "", STRING)
    if kind == "array":
        return Type("list", type_of_schema(schema.get("items") or {}))
    if kind != "object":
        return _SCALARS[kind]
    additional, fields = schema.get("additionalProperties"), schema.get("properties") or {}
    if additional:
        return Type("map", DYN if additional is True else type_of_schema(additional))
    if root or schema.get(EMBEDDED):
        fields = {**fields, **TYPED}
    return Type("object", fields=fields) if fields else MAP


def comparable(one: Type, other: Type) -> bool:
    """Return whether values of two types can be compared, as far as is known."""
    return addable(one, other) or {one.name, other.name} in ({"int", "double"}, {"map", "object"})


def addable(one: Type, other: Type) -> bool:
    """Return whether the static types allow arithmetic on two values. Durations combine with timestamps."""
    names = {one.name, other.name}
    return len(names) == 1 or not names <= KNOWN or names == {TIMESTAMP.name, DURATION.name}
