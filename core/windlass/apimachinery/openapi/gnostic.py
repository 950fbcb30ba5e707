"""Encodes an OpenAPI v2 document as the protobuf message `openapi.v2.Document` of gnostic, which client-go reads. Pure.

The tables give the field numbers of `OpenAPIv2.proto` for the parts of Swagger 2.0 that Kubernetes publishes. An
encoder takes a field number and a JSON value, and returns that field on the wire.
"""

import struct
from collections.abc import Callable, Mapping
from typing import Any

import orjson

from windlass.apimachinery.protobuf.wire import BYTES, FIXED64, VARINT

Encoder = Callable[[int, Any], bytes]
Fields = Mapping[str, tuple[int, Encoder]]


def _varint(value: int) -> bytes:
    encoded = bytearray()
    while value > 0x7F:
        encoded.append(value & 0x7F | 0x80)
        value >>= 7
    encoded.append(value)
    return bytes(encoded)


def _bytes(number: int, data: bytes) -> bytes:
    return _varint(number << 3 | BYTES) + _varint(len(data)) + data


def _text(number: int, value: str) -> bytes:
    return _bytes(number, value.encode())


def _integer(number: int, value: int) -> bytes:
    return _varint(number << 3 | VARINT) + _varint(int(value) % (1 << 64))


def _double(number: int, value: float) -> bytes:
    return _varint(number << 3 | FIXED64) + struct.pack("<d", value)


def _any(number: int, value: Any) -> bytes:
    """Encode any value as YAML. JSON is YAML, except that control characters above ASCII must be escaped."""
    text = orjson.dumps(value).decode()
    if not text.isprintable():
        text = "".join(char if char.isprintable() else f"\\U{ord(char):08x}" for char in text)
    return _bytes(number, _text(2, text))


def _repeated(encode: Encoder) -> Encoder:
    return lambda number, values: b"".join(encode(number, value) for value in values)


def _inside(inner: int, encode: Encoder) -> Encoder:
    """Return the encoder of a message that only wraps its field `inner`."""
    return lambda number, value: _bytes(number, encode(inner, value))


def _named(encode: Encoder) -> Encoder:
    """Return the encoder of a mapping as repeated pairs of name and value."""
    return lambda number, values: b"".join(
        _bytes(number, _text(1, key) + encode(2, item)) for key, item in values.items()
    )


def _members(fields: Fields, extensions: int, value: Mapping[str, Any]) -> bytes:
    parts = []
    for key, member in value.items():
        if key in fields and member is not None:
            number, encode = fields[key]
            parts.append(encode(number, member))
        elif key.startswith("x-"):
            parts.append(_bytes(extensions, _text(1, key) + _any(2, member)))
    return b"".join(parts)


def _message(fields: Fields, extensions: int) -> Encoder:
    """Return the encoder of an object. `extensions` is the number of the field for its `x-` members."""
    return lambda number, value: _bytes(number, _members(fields, extensions, value))


def _schema(number: int, value: Mapping[str, Any]) -> bytes:
    return _bytes(number, _members(_SCHEMA, 31, value))


def _schema_or_boolean(number: int, value: Any) -> bytes:
    return _bytes(number, _integer(2, value) if isinstance(value, bool) else _schema(1, value))


def _parameter(number: int, value: Mapping[str, Any]) -> bytes:
    return _PARAMETERS[value["in"]](number, value)


_TEXTS = _repeated(_text)
_SCHEMAS = _inside(1, _named(_schema))
_SCHEMA: Fields = {
    "$ref": (1, _text),
    "format": (2, _text),
    "title": (3, _text),
    "description": (4, _text),
    "default": (5, _any),
    "multipleOf": (6, _double),
    "maximum": (7, _double),
    "exclusiveMaximum": (8, _integer),
    "minimum": (9, _double),
    "exclusiveMinimum": (10, _integer),
    "maxLength": (11, _integer),
    "minLength": (12, _integer),
    "pattern": (13, _text),
    "maxItems": (14, _integer),
    "minItems": (15, _integer),
    "uniqueItems": (16, _integer),
    "maxProperties": (17, _integer),
    "minProperties": (18, _integer),
    "required": (19, _TEXTS),
    "enum": (20, _repeated(_any)),
    "additionalProperties": (21, _schema_or_boolean),
    "type": (22, _inside(1, _text)),
    "items": (23, _inside(1, _schema)),
    "allOf": (24, _repeated(_schema)),
    "properties": (25, _SCHEMAS),
    "externalDocs": (29, _message({"description": (1, _text), "url": (2, _text)}, 3)),
    "example": (30, _any),
}
_NON_BODY: Fields = {"required": (1, _integer), "in": (2, _text), "description": (3, _text), "name": (4, _text)}
_BODY: Fields = {
    "description": (1, _text),
    "name": (2, _text),
    "in": (3, _text),
    "required": (4, _integer),
    "schema": (5, _schema),
}
_PARAMETERS: Mapping[str, Encoder] = {
    "body": _inside(1, _message(_BODY, 6)),
    "query": _inside(2, _inside(3, _message({**_NON_BODY, "type": (6, _text), "uniqueItems": (20, _integer)}, 23))),
    "path": _inside(2, _inside(4, _message({**_NON_BODY, "type": (5, _text), "uniqueItems": (19, _integer)}, 22))),
}
_PARAMETER_LIST = _repeated(_inside(1, _parameter))
_RESPONSE = _inside(1, _message({"description": (1, _text), "schema": (2, _inside(1, _schema))}, 5))
_OPERATION = _message(
    {
        "tags": (1, _TEXTS),
        "description": (3, _text),
        "operationId": (5, _text),
        "produces": (6, _TEXTS),
        "consumes": (7, _TEXTS),
        "parameters": (8, _PARAMETER_LIST),
        "responses": (9, _inside(1, _named(_RESPONSE))),
        "schemes": (10, _TEXTS),
    },
    13,
)
_METHODS = ("get", "put", "post", "delete", "options", "head", "patch")
_PATH = _message(
    {"parameters": (9, _PARAMETER_LIST), **{name: (number, _OPERATION) for number, name in enumerate(_METHODS, 2)}}, 10
)
_API_KEY = _message({"type": (1, _text), "name": (2, _text), "in": (3, _text), "description": (4, _text)}, 5)
_DOCUMENT: Fields = {
    "swagger": (1, _text),
    "info": (2, _message({"title": (1, _text), "version": (2, _text)}, 7)),
    "paths": (8, _inside(2, _named(_PATH))),
    "definitions": (9, _SCHEMAS),
    "security": (12, _repeated(_inside(1, _named(_inside(1, _TEXTS))))),
    "securityDefinitions": (13, _inside(1, _named(_inside(2, _API_KEY)))),
}


def encode_v2(document: Mapping[str, Any]) -> bytes:
    """Return the protobuf form of a document from `build_v2`."""
    return _members(_DOCUMENT, 16, document)
