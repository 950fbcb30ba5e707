"""Encodes a pod as client-go does: in protobuf, with every field that is not a pointer, even if it is empty."""

from windlass.apimachinery.decoding.gotypes import struct_of_kind, structs
from windlass.apimachinery.protobuf.decode import MAGIC


def encode(obj):
    types = _field(1, obj["apiVersion"]) + _field(2, obj["kind"])
    return MAGIC + _field(1, types) + _field(2, _value(struct_of_kind(obj["apiVersion"], obj["kind"]), obj))


def _varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


def _field(number, value):
    if isinstance(value, int):
        return _varint(number << 3) + _varint(value)
    data = value.encode() if isinstance(value, str) else value
    return _varint(number << 3 | 2) + _varint(len(data)) + data


def _value(go_type, value):
    match go_type:
        case "string" | "meta.v1.Time":
            return value or ""
        case "int" | "bool":
            return int(value or 0)
        case "resource.Quantity":
            return _field(1, value)
        case "intstr.IntOrString":
            return _field(1, 1) + _field(2, 0) + _field(3, value) if isinstance(value, str) else _field(2, value)
    return b"".join(_fields(go_type, value or {}))


def _fields(struct, obj):
    for number, name, go_type, *_ in structs()[struct]:
        value = obj.get(name) if name else obj
        if not number or (value is None and go_type[0] in "*[{"):
            continue
        if go_type[0] == "[":
            yield from (_field(number, _value(go_type[1:], item)) for item in value)
        elif go_type[0] == "{":
            for key, item in value.items():
                yield _field(number, _field(1, key) + _field(2, _value(go_type[1:], item)))
        else:
            yield _field(number, _value(go_type.lstrip("*"), value))
