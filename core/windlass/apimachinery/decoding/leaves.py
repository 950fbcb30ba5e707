"""Decoders of scalar fields: one closure per declared field."""

from collections.abc import Callable
from typing import Any

from windlass.apimachinery import field_errors
from windlass.apimachinery.report import Node, Report, path_of
from windlass.apimachinery.schema import (
    ApiField,
    Bool,
    Bytes,
    CanonicalText,
    Float,
    Int,
    IntOrString,
    MicroTime,
    Quantity,
    Str,
    Time,
)

Decoder = Callable[[Any, Report, Node, Any], Any]
"""Takes a raw value (never null), the report, the path of its parent, and its key or index there."""

_GO_TYPES = ((Time, "v1.Time"), (MicroTime, "v1.MicroTime"), (Bytes, "[]uint8"), (Quantity, "resource.Quantity"))


def plain_type(field: ApiField) -> type | None:
    """Return the Python type of values that need no decoder, or None if every value must be checked."""
    if field.checks:
        return None
    if type(field) is Str and not (field.enum or field.pattern or field.min_length or field.max_length is not None):
        return str
    return bool if type(field) is Bool else None


def leaf_decoder(field: ApiField, go_type: str) -> Decoder:
    """Compile the decoder of a scalar field. Raises TypeError for others."""
    if isinstance(field, CanonicalText):
        return _canonical(field)
    if isinstance(field, Str):
        return _string(field, is_pointer=go_type.startswith("*"))
    if isinstance(field, Int):
        return _integer(field)
    for cls, decoder in ((Bool, _boolean), (Float, _number), (IntOrString, _int_or_string)):
        if isinstance(field, cls):
            return decoder
    raise TypeError(f"{type(field).__name__} is not a scalar field")


def _string(field: Str, *, is_pointer: bool) -> Decoder:
    allowed = frozenset(field.enum)
    # Kubernetes treats an empty optional string as absent, unless it is a pointer.
    accepted = allowed if field.required or field.min_length or is_pointer else allowed | {""}
    is_constrained = field.pattern is not None or field.min_length > 0 or field.max_length is not None

    def decode(value: Any, report: Report, node: Node, step: Any) -> Any:
        if type(value) is not str:
            return report.mistyped(value, (node, step), "string")
        if allowed and value not in accepted:
            path = path_of((node, step))
            report.add(field_errors.required(path) if not value else field_errors.not_supported(path, value, allowed))
        elif is_constrained:
            _check_text(field, value, report, (node, step))
        return value

    return decode


def _check_text(field: Str, value: str, report: Report, node: Node) -> None:
    if len(value) < field.min_length:
        detail = f"must be at least {field.min_length} characters long"
        path = path_of(node)
        report.add(field_errors.invalid(path, value, detail) if value else field_errors.required(path))
    elif field.max_length is not None and len(value) > field.max_length:
        report.add(field_errors.too_long(path_of(node), field.max_length))
    elif field.pattern is not None and (value or field.required) and not field.pattern.fullmatch(value):
        report.add(field_errors.invalid(path_of(node), value, f"must match the regex {field.pattern.pattern}"))


def _range_message(minimum: int | None, maximum: int | None) -> str:
    if minimum is not None and maximum is not None:
        return f"must be between {minimum} and {maximum}, inclusive"
    if minimum is not None:
        return f"must be greater than or equal to {minimum}"
    return f"must be less than or equal to {maximum}"


def _integer(field: Int) -> Decoder:
    type_min = -(1 << (field.bits - 1))
    type_max = (1 << (field.bits - 1)) - 1
    wanted = f"int{field.bits}"
    low = type_min if field.minimum is None else field.minimum
    high = type_max if field.maximum is None else field.maximum
    message = _range_message(field.minimum, field.maximum)

    def decode(value: Any, report: Report, node: Node, step: Any) -> Any:
        if type(value) is not int or not type_min <= value <= type_max:
            return report.mistyped(value, (node, step), wanted)
        if not low <= value <= high:
            report.add(field_errors.invalid(path_of((node, step)), value, message))
        return value

    return decode


def _boolean(value: Any, report: Report, node: Node, step: Any) -> Any:
    return value if type(value) is bool else report.mistyped(value, (node, step), "bool")


def _number(value: Any, report: Report, node: Node, step: Any) -> Any:
    return value if type(value) in (int, float) else report.mistyped(value, (node, step), "float64")


def _int_or_string(value: Any, report: Report, node: Node, step: Any) -> Any:
    if type(value) is str or (type(value) is int and -(2**31) <= value < 2**31):
        return value
    return report.mistyped(value, (node, step), "intstr")


def _canonical(field: CanonicalText) -> Decoder:
    canonical = field.canonical
    json_types = field.json_types
    wanted = next((name for cls, name in _GO_TYPES if isinstance(field, cls)), "string")

    def decode(value: Any, report: Report, node: Node, step: Any) -> Any:
        if type(value) not in json_types:
            return report.mistyped(value, (node, step), wanted)
        try:
            return canonical(str(value))
        except ValueError as error:
            return report.unreadable((node, step), str(error))

    return decode
