"""Conversions between the basic types. Text is read and written as in Go."""

import math
import re
from contextlib import suppress
from decimal import Decimal
from typing import Any

from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.overloads import Use, declare, overload
from windlass_kinds.cel.values import MAX_INT, MAX_UINT, MIN_INT, TypeName, Uint, to_int, to_uint, type_name

_BOOLS = dict.fromkeys(("1", "t", "T", "true", "True", "TRUE"), True) | dict.fromkeys(
    ("0", "f", "F", "false", "False", "FALSE"), False
)
_DECIMAL = re.compile(r"[+-]?(\d++\.?\d*+|\.\d++)(e[+-]?\d++)?", re.ASCII | re.IGNORECASE)
_HEXADECIMAL = re.compile(r"[+-]?0x([\da-f]++\.?[\da-f]*+|\.[\da-f]++)p[+-]?\d++", re.ASCII | re.IGNORECASE)
_WRAPPERS = {
    "Bool": False,
    "Bytes": b"",
    "Double": 0.0,
    "Float": 0.0,
    "Int32": 0,
    "Int64": 0,
    "String": "",
    "UInt32": Uint(0),
    "UInt64": Uint(0),
}
MESSAGES: dict[str, dict[str, Any]] = {
    "google.protobuf.Duration": {"seconds": 0, "nanos": 0},
    "google.protobuf.Timestamp": {"seconds": 0, "nanos": 0},
    **{f"google.protobuf.{name}Value": {"value": default} for name, default in _WRAPPERS.items()},
}
"""The messages that an expression can construct, with the defaults of their fields. `NAME{}` is the constructor."""


def _same(value: Any) -> Any:
    return value


for _name in ("bool", "bytes", "double", "duration", "int", "string", "timestamp", "uint"):
    declare(f"{_name}({_name}) -> {_name}", _same)
for _name, _default in _WRAPPERS.items():
    declare(f"google.protobuf.{_name}Value{{}}({type_name(_default)}) -> {type_name(_default)}", _same)
declare("dyn(T) -> dyn", _same)
declare("type(T) -> type(T)", lambda value: TypeName(type_name(value)))
declare("int(uint) -> int", lambda value: to_int(int(value)))
declare("int(bool) -> int", int, use=Use.LEGACY)
declare("uint(int) -> uint", to_uint)
declare("double(int) -> double", float)
declare("double(uint) -> double", float)
declare("bytes(string) -> bytes", str.encode)
declare("string(int) -> string", str)
declare("string(uint) -> string", str)
declare("string(bool) -> string", lambda value: "true" if value else "false")


def conversion_error(target: str) -> EvaluationError:
    """Return the error for a string that does not have the syntax of a type."""
    return EvaluationError(f"type conversion error from 'string' to '{target}'")


@overload("bool(string) -> bool")
def _parse_bool(text: str) -> bool:
    if text not in _BOOLS:
        raise conversion_error("bool")
    return _BOOLS[text]


@overload("int(string) -> int")
def parse_int(text: str) -> int:
    """Parse a decimal integer. Raises EvaluationError."""
    found = re.fullmatch("([+-]?)0*([0-9]{1,19})", text)
    if found is None:
        raise conversion_error("int")
    value = int(found[1] + found[2])
    if not MIN_INT <= value <= MAX_INT:
        raise conversion_error("int")
    return value


@overload("uint(string) -> uint")
def _parse_uint(text: str) -> Uint:
    found = re.fullmatch("0*([0-9]{1,20})", text)
    if found is None or int(found[1]) > MAX_UINT:
        raise conversion_error("uint")
    return Uint(found[1])


@overload("double(string) -> double")
def _parse_double(text: str) -> float:
    if re.fullmatch("[+-]?inf(inity)?|nan", text, re.ASCII | re.IGNORECASE):
        return float(text)
    text = re.sub("(?<=[0-9])_(?=[0-9])", "", text)
    value = math.inf
    if _DECIMAL.fullmatch(text):
        value = float(text)
    elif _HEXADECIMAL.fullmatch(text):
        with suppress(OverflowError):
            value = float.fromhex(text)
    if math.isinf(value):
        raise conversion_error("double")
    return value


@overload("int(double) -> int")
def _truncate(value: float) -> int:
    if not MIN_INT < value <= MAX_INT:
        raise EvaluationError("integer overflow")
    return int(value)


@overload("uint(double) -> uint")
def _truncate_unsigned(value: float) -> Uint:
    if not 0 <= value <= MAX_UINT:
        raise EvaluationError("unsigned integer overflow")
    return Uint(value)


@overload("string(bytes) -> string")
def decode(value: bytes) -> str:
    """Decode UTF-8. Raises EvaluationError."""
    try:
        return value.decode()
    except UnicodeDecodeError:
        raise EvaluationError("invalid UTF-8 in bytes, cannot convert to string") from None


def shortest_digits(value: float) -> Decimal:
    """Return the shortest decimal that is read as this float."""
    return Decimal(repr(value)).normalize()


@overload("string(double) -> string")
def format_double(value: float) -> str:
    """Return a number as Go's %g writes it."""
    if math.isnan(value):
        return "NaN"
    if math.isinf(value):
        return "+Inf" if value > 0 else "-Inf"
    digits = shortest_digits(value)
    return f"{digits:f}" if -4 <= digits.adjusted() < 6 else f"{value:.{len(digits.as_tuple().digits) - 1}e}"
