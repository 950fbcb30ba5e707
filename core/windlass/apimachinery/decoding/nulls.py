"""The fields that Go's encoder writes as null when they are unset: times, and lists and pointers without `omitempty`.

Python clients index the raw JSON, as in `event["lastTimestamp"]`, so these fields must be present on the wire. In
memory they are absent like every other unset field, so that validators, controllers and plugins see one form. Nulls are
added where a built-in object is encoded, and dropped where one is parsed.

A field with `omitzero`, such as `creationTimestamp`, gets no null, but loses one: stored templates can have
it, and a null that reached a controller would change the template's hash and restart its pods.
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, NamedTuple

from windlass.apimachinery.decoding.gotypes import UNIONS, GoField, json_fields, struct_of_kind
from windlass.apimachinery.types import Obj
from windlass.caches import bounded_cache

_NULL_IF_ZERO = frozenset({"meta.v1.Time", "meta.v1.MicroTime", "runtime.RawExtension"})
"""Structs whose zero value is null. `omitempty` has no effect on a struct."""
_RECURSIVE = frozenset({"apiextensions.v1.JSONSchemaProps", *UNIONS})
"""The schemas in a CRD. They have no such fields."""
_KNOWN_KINDS = 1024


class NullFields(NamedTuple):
    """The fields of a struct that are null when unset, and the fields that contain more of them."""

    names: tuple[str, ...]
    written: tuple[str, ...]
    """Those of `names` that are still encoded as null."""
    nested: Mapping[str, NullFields]

    def added(self, value: Obj) -> Obj:
        """Return the value with its nulls. Only the parts that gain one are copied."""
        result = value
        for name in self.written:
            if name not in value:
                result = {**result, name: None}
        for name, fields in self.nested.items():
            if name in value:
                part = value[name]
                if type(part) is dict:
                    new: Any = fields.added(part)
                elif type(part) is list:
                    new = [fields.added(item) if type(item) is dict else item for item in part]
                else:
                    continue
                if new is not part:
                    result = {**result, name: new}
        return result

    def drop(self, value: Any) -> None:
        """Remove the nulls from a value, or from each item of a list."""
        if type(value) is dict:
            for name in self.names:
                if value.get(name, "") is None:
                    del value[name]
            for name, fields in self.nested.items():
                if name in value:
                    fields.drop(value[name])
        elif type(value) is list:
            for item in value:
                self.drop(item)


_NONE = NullFields((), (), {})


def null_fields(obj: Mapping[str, Any]) -> NullFields:
    """Return the null fields of an object's kind, or of a list's items. Kinds that are not built in have none."""
    api_version = obj.get("apiVersion")
    kind = obj.get("kind")
    return _of_kind(api_version, kind) if type(api_version) is str and type(kind) is str else _NONE


def with_nulls(obj: Obj) -> Obj:
    """Return an object as Kubernetes encodes it. The argument is not changed."""
    return null_fields(obj).added(obj)


def drop_nulls(parsed: Any, encoded: bytes) -> Any:
    """Remove the nulls from an object or list that was just parsed from `encoded`, and return it."""
    if b"null" in encoded and type(parsed) is dict:
        null_fields(parsed).drop(parsed)
    return parsed


@bounded_cache(_KNOWN_KINDS)
def _of_kind(api_version: str, kind: str) -> NullFields:
    if struct := struct_of_kind(api_version, kind):
        return _of_struct(struct)
    item = struct_of_kind(api_version, kind.removesuffix("List"))
    return NullFields((), (), {"items": _of_struct(item)}) if item else _NONE


@lru_cache(maxsize=_KNOWN_KINDS)
def _of_struct(struct: str) -> NullFields:
    fields = {} if struct in _RECURSIVE else json_fields(struct)
    nested = {name: _of_struct(field.type.lstrip("*[")) for name, field in fields.items()}
    names = tuple(name for name, field in fields.items() if _is_null_if_unset(field))
    return NullFields(
        names,
        tuple(name for name in names if not fields[name].omitzero),
        {name: found for name, found in nested.items() if found != _NONE},
    )


def _is_null_if_unset(field: GoField) -> bool:
    can_be_nil = field.type[0] in "*[{" or field.type == "bytes"
    return field.type in _NULL_IF_ZERO or (can_be_nil and not field.omitempty)
