"""Describe a marshmallow field and its validators with OpenAPI keywords."""

from collections.abc import Iterator
from typing import Any

from marshmallow import fields, validate

_TYPES: tuple[tuple[Any, str, str], ...] = (  # subclasses first
    (fields.Email, "string", "email"),
    (fields.Url, "string", "uri"),
    (fields.UUID, "string", "uuid"),
    (fields.IPv4, "string", "ipv4"),
    (fields.IPv6, "string", "ipv6"),
    (fields.Date, "string", "date"),
    (fields.DateTime, "string", "date-time"),
    (fields.String | fields.Time | fields.IP | fields.IPInterface, "string", ""),
    (fields.Integer, "integer", ""),
    (fields.Number | fields.TimeDelta, "number", ""),
    (fields.Boolean, "boolean", ""),
    (fields.Mapping, "object", ""),
    (fields.List | fields.Tuple, "array", ""),
)
_JSON_TYPES = {str: "string", int: "integer", float: "number", bool: "boolean"}
_LENGTHS = {"string": "Length", "array": "Items", "object": "Properties"}


def keywords(field: fields.Field[Any]) -> dict[str, Any]:
    """Return the type and the constraints of a field. A field of an unknown class gets no type."""
    found = _type(field)
    for validator in field.validators:
        found.update(_constraints(validator, found.get("type", "")))
    return found


def _type(field: fields.Field[Any]) -> dict[str, Any]:
    if isinstance(field, fields.Enum):
        return _choices([field._serialize(member, None, None) for member in field.enum])  # noqa: SLF001
    if isinstance(field, fields.Constant):
        return _choices([field.constant])
    if isinstance(field, fields.Nested):
        return {"type": "array", "items": {}} if field.many or field.schema.many else {}
    name, format_ = next(((name, format_) for cls, name, format_ in _TYPES if isinstance(field, cls)), ("", ""))
    if isinstance(field, fields.DateTime | fields.Date) and field.format not in (None, "iso", "iso8601"):
        name = "number" if str(field.format).startswith("timestamp") else name
        format_ = ""
    if getattr(field, "as_string", False):
        name = "string"
    found = {"type": name, "format": format_}
    return {key: value for key, value in found.items() if value} | ({"items": {}} if name == "array" else {})


def _choices(values: list[Any]) -> dict[str, Any]:
    types = {_JSON_TYPES.get(type(value)) for value in values}
    return {"type": types.pop(), "enum": values} if len(types) == 1 and None not in types else {}


def _constraints(validator: Any, type_name: str) -> Iterator[tuple[str, Any]]:
    if isinstance(validator, validate.And):
        for each in validator.validators:
            yield from _constraints(each, type_name)
    elif isinstance(validator, validate.Range) and type_name in ("integer", "number"):
        yield from _limit("minimum", validator.min, is_inclusive=validator.min_inclusive)
        yield from _limit("maximum", validator.max, is_inclusive=validator.max_inclusive)
    elif isinstance(validator, validate.Length) and type_name in _LENGTHS:
        for end, limit in (("min", validator.min), ("max", validator.max)):
            length = limit if validator.equal is None else validator.equal
            if length is not None:
                yield end + _LENGTHS[type_name], length
    elif type(validator) is validate.OneOf:
        choices = _choices(list(validator.choices))
        if choices:
            yield "enum", choices["enum"]
    elif isinstance(validator, validate.Regexp) and isinstance(validator.regex.pattern, str):
        yield "pattern", f"^(?:{validator.regex.pattern})"  # marshmallow anchors it at the start


def _limit(name: str, limit: Any, *, is_inclusive: bool) -> Iterator[tuple[str, Any]]:
    if isinstance(limit, int | float):
        yield name, limit
        if not is_inclusive:
            yield f"exclusive{name.capitalize()}", True
