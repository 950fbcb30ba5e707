"""The normal form without schemas, for clients that compare what they would write with what is stored.

It drops and adds zero values as the API server does, but applies no defaults and checks nothing.
"""

from collections.abc import Mapping
from functools import cache
from typing import Any

from windlass.apimachinery.decoding.gotypes import json_fields, object_struct, struct_of_kind, zero_of
from windlass.apimachinery.types import Obj


def normal_status(obj: Mapping[str, Any], status: Mapping[str, Any]) -> Obj:
    """Return `status` as the API server would store it in `obj`, so that it can be compared with `obj["status"]`.

    Built-in kinds omit most zeros and empty lists, and always have some fields. For other kinds, the result equals
    `status`.
    """
    field = json_fields(struct_of_kind(obj.get("apiVersion", ""), obj.get("kind", ""))).get("status")
    return dict(status) if field is None else dict(normalized(field.type, dict(status)))


def normalized(go_type: str, value: Any) -> Any:
    """Return a value of a Go type, such as `core.v1.PodStatus`, in its normal form."""
    if value is None:
        value = zero_of(go_type)
    if go_type[0] == "[" and type(value) is list:
        return [normalized(go_type[1:], item) for item in value]
    if type(value) is not dict:
        return value
    if go_type[0] == "{":
        return {key: normalized(go_type[1:], item) for key, item in value.items()}
    fields, written = _rules(go_type)
    if not fields:
        return value
    result = {}
    for name, item in value.items():
        item_type, omitted = fields.get(name, ("string", None))
        if item is not None and item != omitted:
            result[name] = normalized(item_type, item) if type(item) in (dict, list) else item
    for name in written:
        if name not in result:
            result[name] = normalized(fields[name][0], None)
    return result


@cache
def empty_object(struct: str) -> Obj:
    """Return the zero value of a struct, with an empty list where Go writes null for one. Do not change the result."""
    empty: Obj = {}
    for name, field in json_fields(struct).items():
        if field.written is not None:
            empty[name] = empty_object(field.type) if field.written == {} else field.written
        elif field.type[0] == "[" and not field.omitempty:
            empty[name] = []
    return empty


@cache
def _rules(go_type: str) -> tuple[dict[str, tuple[str, Any]], list[str]]:
    """Return each field's type and omitted value, and the fields that are always written."""
    fields = json_fields(object_struct(go_type))
    written = [name for name, field in fields.items() if field.written is not None]
    return {name: (field.type, field.omitted) for name, field in fields.items()}, written
