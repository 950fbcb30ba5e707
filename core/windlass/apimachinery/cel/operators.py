"""CEL's operators: no implicit conversions, 64-bit integers, and division that truncates toward zero."""

from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Any

from windlass.apimachinery.cel.errors import EvaluationError, no_overload

Binary = Callable[[Any, Any], Any]
MIN_INT64, MAX_INT64 = -(1 << 63), (1 << 63) - 1
_NUMBERS = (int, float)


def in_range(value: int) -> int:
    """Return the value if it fits in 64 bits. Raises EvaluationError otherwise."""
    if MIN_INT64 <= value <= MAX_INT64:
        return value
    raise EvaluationError("integer overflow")


def equal(one: Any, other: Any) -> bool:
    """Compare any two values. Values of different types are unequal, except for numbers."""
    # True equals 1 in Python, but not in CEL.
    if isinstance(one, bool) is not isinstance(other, bool):
        return False
    return bool(one == other)


def _ordered(compare: Binary) -> Binary:
    def predicate(one: Any, other: Any) -> bool:
        comparable = type(one) is type(other) or (type(one) in _NUMBERS and type(other) in _NUMBERS)
        if not comparable or isinstance(one, list | dict | None.__class__):
            raise no_overload()
        return bool(compare(one, other))

    return predicate


def _add(one: Any, other: Any) -> Any:
    kind = type(one)
    if kind is int and type(other) is int:
        return in_range(one + other)
    if kind is type(other) and kind in (float, str, bytes, list, timedelta):
        return one + other
    if (kind is datetime and type(other) is timedelta) or (kind is timedelta and type(other) is datetime):
        return one + other
    raise no_overload()


def _subtract(one: Any, other: Any) -> Any:
    if type(one) is int and type(other) is int:
        return in_range(one - other)
    if (type(one) is type(other) and type(one) in (float, datetime, timedelta)) or (
        type(one) is datetime and type(other) is timedelta
    ):
        return one - other
    raise no_overload()


def _multiply(one: Any, other: Any) -> Any:
    if type(one) is type(other) and type(one) in _NUMBERS:
        return in_range(one * other) if type(one) is int else one * other
    raise no_overload()


def _divide(one: Any, other: Any) -> Any:
    if type(one) is float and type(other) is float:
        if other:
            return one / other
        # CEL follows IEEE 754, where Python raises ZeroDivisionError.
        return one * float("inf") if one else float("nan")
    if type(one) is not int or type(other) is not int:
        raise no_overload()
    if other == 0:
        raise EvaluationError("division by zero")
    # CEL truncates toward zero, but Python's `//` rounds down.
    quotient = abs(one) // abs(other)
    return in_range(quotient if (one < 0) == (other < 0) else -quotient)


def _remainder(one: Any, other: Any) -> int:
    if type(one) is not int or type(other) is not int:
        raise no_overload()
    if other == 0:
        raise EvaluationError("modulus by zero")
    # In CEL the remainder has the sign of the dividend. In Python it has that of the divisor.
    rest = abs(one) % abs(other)
    return -rest if one < 0 else rest


def _contains(item: Any, where: Any) -> bool:
    if isinstance(where, dict):
        return isinstance(item, str | int) and item in where
    if isinstance(where, list):
        return any(equal(item, one) for one in where) if isinstance(item, bool) else item in where
    raise no_overload()


def negative(value: Any) -> Any:
    """Negate a number or a duration."""
    if type(value) is int:
        return in_range(-value)
    if type(value) in (float, timedelta):
        return -value
    raise no_overload()


OPERATORS: dict[str, Binary] = {
    "==": equal,
    "!=": lambda one, other: not equal(one, other),
    "<": _ordered(lambda one, other: one < other),
    "<=": _ordered(lambda one, other: one <= other),
    ">": _ordered(lambda one, other: one > other),
    ">=": _ordered(lambda one, other: one >= other),
    "in": _contains,
    "+": _add,
    "-": _subtract,
    "*": _multiply,
    "/": _divide,
    "%": _remainder,
}
