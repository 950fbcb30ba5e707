"""CEL's operators: no implicit conversions, 64-bit integers, and division that truncates toward zero."""

import math
import operator
from collections.abc import Callable
from typing import Any

from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.overloads import Use, declare, overload
from windlass_kinds.cel.values import KeyedList, equal, has_key, to_int, to_uint

Binary = Callable[[Any, Any], Any]
ORDERED = ("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes")
LEGACY_ORDERED = ("kubernetes.Quantity", "kubernetes.Semver")
_NUMERIC = ORDERED[:3]

for _signature in (
    "_?_:_(bool, T, T) -> T",
    "_&&_(bool, bool) -> bool",
    "_||_(bool, bool) -> bool",
    "!_(bool) -> bool",
    "_==_(T, T) -> bool",
    "_!=_(T, T) -> bool",
    "_[_](list(T), int) -> T",
    "_[_](map(K, V), K) -> V",
):
    declare(_signature, None)


def _as_doubles(compare: Binary) -> Binary:
    def predicate(first: float, second: float) -> Any:
        if math.isnan(first) or math.isnan(second):
            raise EvaluationError("NaN values cannot be ordered")
        return compare(float(first), float(second))

    return predicate


for _sign, _compare in {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}.items():
    for _one in ORDERED:
        for _other in _NUMERIC if _one in _NUMERIC else (_one,):
            declare(
                f"_{_sign}_({_one}, {_other}) -> bool",
                _as_doubles(_compare) if "double" in (_one, _other) else _compare,
            )
    for _one in LEGACY_ORDERED:
        declare(f"_{_sign}_({_one}, {_one}) -> bool", _compare, use=Use.DYNAMIC)


def _quotient(first: int, second: int) -> int:
    if second == 0:
        raise EvaluationError("division by zero")
    # CEL truncates toward zero, but Python's `//` rounds down.
    quotient = abs(first) // abs(second)
    return quotient if (first < 0) == (second < 0) else -quotient


def _remainder(first: int, second: int) -> int:
    if second == 0:
        raise EvaluationError("modulus by zero")
    quotient = _quotient(first, second)
    return first - second * (to_int(quotient) if second < 0 else quotient)


def _within(to_range: Callable[[int], int], operate: Binary) -> Binary:
    return lambda first, second: to_range(operate(first, second))


for _sign, _operate in {
    "+": operator.add,
    "-": operator.sub,
    "*": operator.mul,
    "/": _quotient,
    "%": _remainder,
}.items():
    declare(f"_{_sign}_(int, int) -> int", _within(to_int, _operate))
    declare(f"_{_sign}_(uint, uint) -> uint", _within(to_uint, _operate))
    for _mixed in ("int, uint", "uint, int"):
        declare(f"_{_sign}_({_mixed}) -> int", _within(to_int, _operate), use=Use.LEGACY)
    if _sign in "+-*":
        declare(f"_{_sign}_(double, double) -> double", _operate)
declare("-_(int) -> int", lambda value: to_int(-value))
declare("-_(double) -> double", operator.neg)
declare("_+_(string, string) -> string", operator.add)
declare("_+_(bytes, bytes) -> bytes", operator.add)


@overload("_/_(double, double) -> double")
def _divide(first: float, second: float) -> float:
    # CEL follows IEEE 754, where Python raises ZeroDivisionError.
    return first / second if second else first * math.copysign(math.inf, second)


@overload("_+_(list(T), list(T)) -> list(T)")
def _concatenate(first: list[Any], second: list[Any]) -> list[Any]:
    if isinstance(first, KeyedList):  # an item replaces the one with the same key
        return KeyedList((first.by_key(first) | first.by_key(second)).values(), first.keys)
    return first + second


@overload("@in(T, list(T)) -> bool")
def is_in(item: Any, items: list[Any]) -> bool:
    """Return whether a list has an item."""
    return item in items if type(item) is str else any(equal(item, member) for member in items)


declare("@in(K, map(K, V)) -> bool", lambda key, entries: has_key(entries, key))

for _sized in ("string", "bytes", "list(T)", "map(K, V)"):
    declare(f"size({_sized}) -> int", len)
    declare("size() -> int", len, on=_sized)
