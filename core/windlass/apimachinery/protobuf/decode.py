"""From protobuf to the JSON that Go would write for the same object, without its nulls."""

import base64
import math
import struct
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import Any

from windlass.apimachinery.decoding.gotypes import UNIONS, GoField, struct_of_kind, structs
from windlass.apimachinery.parsing.jsonparse import parse_object
from windlass.apimachinery.protobuf.wire import malformed, read_fields, read_varint, signed
from windlass.clock import rfc3339, rfc3339_micro
from windlass.errors import BadRequestError, UnsupportedMediaTypeError

MEDIA_TYPE = "application/vnd.kubernetes.protobuf"
MAGIC = b"k8s\x00"
MAX_DEPTH = 100
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def decode_object(body: bytes) -> dict[str, Any]:
    r"""Return the object in an envelope (`k8s\0` + runtime.Unknown). Raises 400, or 415 if the kind is not built in."""
    if not body.startswith(MAGIC):
        raise malformed("it does not begin with the magic bytes of Kubernetes' envelope")
    envelope = dict(read_fields(body[len(MAGIC) :]))
    types = dict(read_fields(_as_bytes("typeMeta", envelope.get(1, b""))))
    api_version = _text("apiVersion", types.get(1, b""))
    kind = _text("kind", types.get(2, b""))
    name = struct_of_kind(api_version, kind)
    if not name:
        raise UnsupportedMediaTypeError(f"{api_version} {kind} has no protobuf form; send JSON")
    return {"apiVersion": api_version, "kind": kind, **_message(name, _as_bytes("raw", envelope.get(2, b"")), 0)}


@cache
def _by_number(name: str) -> dict[int, tuple[GoField, Any]]:
    return {field.number: (field, field.omitted) for field in structs()[name]}


def _message(name: str, data: bytes, depth: int) -> Any:
    if name in OPAQUE_READERS:
        return OPAQUE_READERS[name](data)
    if depth > MAX_DEPTH:
        raise malformed(f"it nests more than {MAX_DEPTH} levels deep")
    fields = _by_number(name)
    decoded: dict[str, Any] = {}
    for number, value in read_fields(data):
        if number not in fields:
            continue
        field, omitted = fields[number]
        if field.type != "string":
            _store(decoded, field, omitted, value, depth)
        elif value != b"" or omitted is None:  # most fields are strings, and Go sends the empty ones too
            decoded[field.name] = _text(field.name, value)
    if name in UNIONS:
        return next((decoded[key] for key in ("Schema", UNIONS[name]) if key in decoded), None)
    return decoded


def _store(decoded: dict[str, Any], field: GoField, omitted: Any, value: int | bytes, depth: int) -> None:
    name = field.name
    go_type = field.type
    if go_type == "[int" and isinstance(value, bytes):
        decoded.setdefault(name, []).extend(_packed(value))
    elif go_type[0] == "[":
        decoded.setdefault(name, []).append(_value(name, go_type[1:], value, depth))
    elif go_type[0] == "{":
        entry = dict(read_fields(_as_bytes(name, value)))
        key = _text(name, entry.get(1, b""))
        decoded.setdefault(name, {})[key] = _value(name, go_type[1:], entry.get(2, b""), depth)
    elif not name:
        decoded.update(_value(go_type, go_type, value, depth))
    else:
        read = _value(name, go_type.lstrip("*"), value, depth)
        if read is not None and read != omitted:
            decoded[name] = read


def _packed(data: bytes) -> list[int]:
    numbers = []
    position = 0
    while position < len(data):
        number, position = read_varint(data, position)
        numbers.append(signed(number))
    return numbers


def _value(field: str, go_type: str, value: int | bytes, depth: int) -> Any:
    match go_type:
        case "string":
            return _text(field, value)
        case "bytes":
            return base64.b64encode(_as_bytes(field, value)).decode()
        case "int" | "bool":
            if not isinstance(value, int):
                raise malformed(f"{field} must be a number")
            return bool(value) if go_type == "bool" else signed(value)
        case "float":
            return _float(field, _as_bytes(field, value))
        case "[string":  # a map's value cannot be a list, so it is wrapped in a message
            return [_text(field, item) for number, item in read_fields(_as_bytes(field, value)) if number == 1]
    return _message(go_type, _as_bytes(field, value), depth + 1)


def _float(field: str, data: bytes) -> int | float:
    number: float = struct.unpack("<d", data)[0] if len(data) == 8 else math.nan
    if not math.isfinite(number):
        raise malformed(f"{field} must be a finite double")
    return int(number) if number.is_integer() and abs(number) < 2**63 else number


def _as_bytes(field: str, value: int | bytes) -> bytes:
    if not isinstance(value, bytes):
        raise malformed(f"{field} must have a length")
    return value


def _text(field: str, value: int | bytes) -> str:
    try:
        return _as_bytes(field, value).decode("utf-8")
    except UnicodeDecodeError:
        raise malformed(f"{field} is not UTF-8") from None


def _moment(data: bytes) -> tuple[int, int] | None:
    found = dict(read_fields(data))
    seconds = found.get(1, 0)
    nanos = found.get(2, 0)
    if not isinstance(seconds, int) or not isinstance(nanos, int):
        raise malformed("a time must hold numbers")
    return (signed(seconds), signed(nanos)) if found else None


def _time(data: bytes, printed: Callable[[datetime], str] = rfc3339) -> str | None:
    moment = _moment(data)
    if moment is None:
        return None
    try:
        return printed(EPOCH + timedelta(seconds=moment[0], microseconds=moment[1] // 1000))
    except OverflowError:
        raise malformed("a time is out of range") from None


def _micro_time(data: bytes) -> str | None:
    return _time(data, rfc3339_micro)


def _quantity(data: bytes) -> str:
    return _text("quantity", dict(read_fields(data)).get(1, b"0")) or "0"


def _int_or_string(data: bytes) -> int | str:
    found = dict(read_fields(data))
    if found.get(1, 0) == 1:
        return _text("int-or-string", found.get(3, b""))
    number = found.get(2, 0)
    if not isinstance(number, int):
        raise malformed("an int-or-string must hold a number or text")
    return signed(number)


def _raw_json(data: bytes) -> Any:
    raw = _as_bytes("raw", dict(read_fields(data)).get(1, b""))
    try:
        return parse_object(b'{"raw":%b}' % raw).value["raw"] if raw else None
    except BadRequestError as error:
        raise malformed(f"an embedded value is not JSON: {error}") from None


OPAQUE_READERS: dict[str, Callable[[bytes], Any]] = {
    "meta.v1.Time": _time,
    "meta.v1.MicroTime": _micro_time,
    "resource.Quantity": _quantity,
    "intstr.IntOrString": _int_or_string,
    "runtime.RawExtension": _raw_json,
    "meta.v1.FieldsV1": _raw_json,
    "apiextensions.v1.JSON": _raw_json,
}
