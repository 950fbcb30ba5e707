"""`format`, which prints values as cel-go does in the locale en-US."""

import math
import re
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from windlass_kinds.cel.budget import limit_length
from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.conversions import decode, format_double
from windlass_kinds.cel.library.overloads import overload
from windlass_kinds.cel.library.times import format_duration, format_timestamp
from windlass_kinds.cel.values import static_name
from windlass_kinds.rules.downward_values import quote

_SUPERSCRIPTS = str.maketrans("-0123456789", "⁻⁰¹²³⁴⁵⁶⁷⁸⁹", "+")
_TEXTS: dict[str, Callable[[Any], str]] = {
    "string": str,
    "int": str,
    "uint": str,
    "bool": lambda value: "true" if value else "false",
    "double": format_double,
    "bytes": decode,
    "duration": format_duration,
    "timestamp": format_timestamp,
    "null": lambda _value: "null",
    "type": lambda value: value.name,
    "list": lambda items: f"[{', '.join(map(_literal, items))}]",
    "map": lambda entries: "{" + ", ".join(map(":".join, sorted(map(_entry, entries.items())))) + "}",
}
_INTEGERS = ("int", "uint")
_ARGUMENTS = {
    "s": tuple(_TEXTS),
    **dict.fromkeys("do", _INTEGERS),
    **dict.fromkeys("fe", ("double", "string")),
    **dict.fromkeys("xX", (*_INTEGERS, "string", "bytes")),
    "b": (*_INTEGERS, "bool"),
}
"""The types that each verb prints."""


class Clause(NamedTuple):
    """Literal text, or a verb with its precision."""

    text: str
    verb: str = ""
    precision: int = 6


def clauses(text: str) -> Iterator[Clause]:
    """Split a format string. Raises EvaluationError."""
    for found in re.finditer(r"[^%]+|%%|%(?:\.([0-9]{1,18}))?(.?)", text, re.DOTALL):
        if found[2] is None:
            yield Clause("%" if found[0] == "%%" else found[0])
        elif found[2] in _ARGUMENTS:
            yield Clause("", found[2], int(found[1] or 6))
        else:
            raise EvaluationError(f'unrecognized formatting clause "{found[0]}"')


def check_argument(verb: str, type_name: str) -> None:
    """Raise EvaluationError unless a verb prints values of a static type."""
    if type_name not in _ARGUMENTS[verb]:
        raise EvaluationError(f"error during formatting: %{verb} takes {', '.join(_ARGUMENTS[verb])}, not {type_name}")


@overload("format(list(dyn)) -> string", on="string")
def _format(text: str, values: list[Any]) -> str:
    pieces = []
    used = 0
    length = 0
    for clause in clauses(text):
        if clause.verb and used == len(values):
            raise EvaluationError(f"index {used} out of range: too few arguments for format")
        pieces.append(_formatted(clause, values[used]) if clause.verb else clause.text)
        used += bool(clause.verb)
        length += len(pieces[-1])
        limit_length(length)
    return "".join(pieces)


def _formatted(clause: Clause, value: Any) -> str:
    verb = clause.verb
    kind = static_name(type(value))
    check_argument(verb, kind)
    if verb == "s":
        return _TEXTS[kind](value)
    if verb in "fe":
        if kind == "string" and value not in ("NaN", "Infinity", "-Infinity"):
            raise EvaluationError(f"error during formatting: %{verb} takes a double, not a string")
        limit_length(clause.precision)
        return _number(float(value) or 0.0, verb, clause.precision)
    if kind in ("string", "bytes"):
        digits = bytes.hex(value.encode() if kind == "string" else value)
        return digits.upper() if verb == "X" else digits
    return f"{value:{verb}}"


def _number(value: float, verb: str, precision: int) -> str:
    if math.isnan(value):
        text = "NaN"
    elif math.isinf(value):
        text = "∞" if value > 0 else "-∞"
    elif verb == "f":
        text = f"{value:,.{precision}f}"
    else:
        digits, _, exponent = f"{value:e}".partition("e")
        text = f"{digits}×10{exponent.translate(_SUPERSCRIPTS)}"  # noqa: RUF001 - the multiplication sign
    return text if verb == "f" else text.rjust(precision)  # cel-go takes the precision of %e for the width


def _literal(value: Any) -> str:
    """Return an item of a list or map, which is printed like its literal."""
    kind = static_name(type(value))
    check_argument("s", kind)
    text = _TEXTS[kind](value)
    match kind:
        case "string":
            return quote(text)
        case "bytes":
            return f"b{quote(text)}"
        case "duration" | "timestamp":
            return f'{kind}("{text}")'
        case "double":
            return f"{value:f}" if math.isfinite(value) else f'"{text}"'
    return text


def _entry(entry: tuple[Any, Any]) -> tuple[str, str]:
    key, value = entry
    if not isinstance(key, str | int):
        raise EvaluationError(f"error during formatting: a map key may not be of type {static_name(type(key))}")
    return _literal(key), _literal(value)
