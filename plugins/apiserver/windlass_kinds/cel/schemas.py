"""The types that rules see in a structural schema, with the size limits that cost estimates need."""

import base64
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from windlass.apimachinery.structural.structure import EMBEDDED, INT_OR_STRING, TYPE_FIELDS, Schema
from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.times import parse_duration, parse_timestamp
from windlass_kinds.cel.syntax import RESERVED
from windlass_kinds.cel.types import STRING, Type
from windlass_kinds.cel.values import SECOND, Duration, KeyedList
from windlass_kinds.structural.formats import duration_seconds

Read = Callable[[Any], Any]
MAX_REQUEST_BYTES = 3 << 20
"""Limits every string, list and map that the schema does not limit."""
_MAX_CONTENT_BYTES = MAX_REQUEST_BYTES - 2  # without the quotes or brackets
_BYTES_PER_CHARACTER = 4
_TEXT: Schema = {"type": "string"}
_KIND_FIELDS: Schema = {"apiVersion": _TEXT, "kind": _TEXT}
_NAMES: Schema = {"name": _TEXT, "generateName": _TEXT}
_ESCAPES = {"__": "__underscores__", ".": "__dot__", "-": "__dash__", "/": "__slash__"}
_UNESCAPES = {escape: sign for sign, escape in _ESCAPES.items()} | {f"__{word}__": word for word in RESERVED}


def escaped(name: str) -> str:
    """Return the identifier that selects a field."""
    if name in RESERVED:
        return f"__{name}__"
    return name if name.isalnum() else re.sub(r"__|[./-]", lambda found: _ESCAPES[found[0]], name)


def unescaped(identifier: str) -> str:
    """Return the name of the field that an identifier selects."""
    return re.sub("__[a-z]+__", lambda found: _UNESCAPES.get(found[0], found[0]), identifier)


def _tolerant(kind: type, read: Read) -> Read:
    """Leave a value as it is if it does not match the schema, which may have changed.

    Only rules that use it then fail.
    """

    def tolerant(value: Any) -> Any:
        try:
            return read(value) if type(value) is kind else value
        except EvaluationError, ValueError:
            return value

    return tolerant


def _read_duration(text: str) -> Duration:
    try:
        return parse_duration(text)
    except EvaluationError:
        return Duration(round(duration_seconds(text) * SECOND))


_SCALARS = {
    "boolean": Type("bool", min_bytes=len("true")),
    "integer": Type("int", min_bytes=1),
    "number": Type("double", min_bytes=1, read=_tolerant(int, float)),
}
_FORMATS = {
    "date-time": Type(
        "timestamp", max_size=32, min_bytes=21, read=_tolerant(str, lambda text: parse_timestamp(text.upper()))
    ),
    "date": Type(
        "timestamp", max_size=12, min_bytes=12, read=_tolerant(str, lambda text: parse_timestamp(f"{text}T00:00:00Z"))
    ),
    "duration": Type("duration", max_size=32, min_bytes=3, read=_tolerant(str, _read_duration)),
}
_BYTES = Type("bytes", read=_tolerant(str, base64.urlsafe_b64decode))


def type_of_schema(schema: Schema, *, root: bool = False, name: str = "selfType") -> Type | None:
    """Return the type of a schema's values, or None if rules cannot use them. `root`: the schema of whole objects.

    Objects are of the same type only if they have the same `name`, which is their path.
    """
    kind = schema.get("type")
    if schema.get(INT_OR_STRING):
        return Type("dyn", max_size=_max_length(schema), min_bytes=1)
    if kind == "string":
        if schema.get("format") == "byte":
            return replace(_BYTES, max_size=_limit(schema, "maxLength", _MAX_CONTENT_BYTES))
        return _FORMATS.get(schema.get("format") or "") or Type("string", max_size=_max_length(schema))
    if kind == "array":
        return _list_type(schema, name)
    if kind != "object":
        return _SCALARS.get(kind or "")
    if isinstance(schema.get("additionalProperties"), Mapping):
        return _map_type(schema, name)
    return _object_type(_with_type_fields(schema) if root or schema.get(EMBEDDED) else schema, name)


def children(schema: Schema, known: Type | None) -> Iterator[tuple[str, str, Schema, Type | None]]:
    """Yield the keyword, the field name, the schema and the type of each child of a node whose type is `known`."""
    fields = known.fields if known else None
    for name, child in (schema.get("properties") or {}).items():
        # Those that every object has may have been replaced by `_with_type_fields`.
        found = (fields or {}).get(escaped(name)) if name not in TYPE_FIELDS else None
        yield "properties", name, child, found or type_of_schema(child)
    for keyword in ("additionalProperties", "items"):
        child = schema.get(keyword)
        if isinstance(child, Mapping):
            yield keyword, "", child, known.parameters[-1] if known and known.parameters else type_of_schema(child)


def _limit(schema: Schema, key: str, default: int) -> int:
    return max(0, int(schema.get(key, default)))


def _max_length(schema: Schema) -> int:
    if "maxLength" in schema:
        return _limit(schema, "maxLength", 0) * _BYTES_PER_CHARACTER
    if schema.get("enum") and not schema.get(INT_OR_STRING):
        return max(len(value.encode()) if isinstance(value, str) else 0 for value in schema["enum"])
    return _MAX_CONTENT_BYTES


def _list_type(schema: Schema, name: str) -> Type | None:
    item = type_of_schema(schema.get("items") or {}, name=f"{name}.@idx")
    if item is None:
        return None
    read_item = item.read
    keys = tuple(schema.get("x-kubernetes-list-map-keys") or ())
    read: Read | None = None
    if schema.get("x-kubernetes-list-type") in ("set", "map"):
        read = _tolerant(list, lambda items: KeyedList(map(read_item, items) if read_item else items, keys))
    elif read_item is not None:
        read = _tolerant(list, lambda items: list(map(read_item, items)))
    fitting = _MAX_CONTENT_BYTES // (item.min_bytes + len(","))
    return Type("list", (item,), max_size=_limit(schema, "maxItems", fitting), read=read)


def _map_type(schema: Schema, name: str) -> Type | None:
    value = type_of_schema(schema["additionalProperties"], name=f"{name}.@elem")
    if value is None:
        return None
    read_value = value.read
    read = read_value and _tolerant(dict, lambda entries: {key: read_value(entry) for key, entry in entries.items()})
    fitting = _MAX_CONTENT_BYTES // (value.min_bytes + len('"ab":,'))
    return Type("map", (STRING, value), max_size=_limit(schema, "maxProperties", fitting), read=read)


def _with_type_fields(schema: Schema) -> Schema:
    """Add the fields that every object has. As in Kubernetes, their declared limits only count if all are declared."""
    properties = schema.get("properties") or {}
    names = (properties.get("metadata") or {}).get("properties") or {}
    if _KIND_FIELDS.keys() <= properties.keys() and _NAMES.keys() <= names.keys():
        return schema
    return {
        **schema,
        "properties": {**properties, **_KIND_FIELDS, "metadata": {"type": "object", "properties": _NAMES}},
    }


def _object_type(schema: Schema, name: str) -> Type:
    fields = {}
    readers = {}
    nullable = []
    min_bytes = len("{}")
    required = set(schema.get("required") or ())
    for key, part in (schema.get("properties") or {}).items():
        if part.get("nullable"):
            nullable.append(key)
        known = type_of_schema(part, name=f"{name}.{key}")
        if known is None:
            continue
        fields[escaped(key)] = known
        if known.read is not None:
            readers[key] = known.read
        if key in required and part.get("default") is None:
            min_bytes += len(key) + len('"":,') + known.min_bytes

    def read(value: dict[str, Any]) -> dict[str, Any]:
        converted = {key: readers[key](item) if key in readers else item for key, item in value.items()}
        for key in nullable:  # a field that is null counts as absent
            if converted.get(key, True) is None:
                del converted[key]
        return converted

    return Type(name, fields=fields, min_bytes=min_bytes, read=_tolerant(dict, read) if readers or nullable else None)
