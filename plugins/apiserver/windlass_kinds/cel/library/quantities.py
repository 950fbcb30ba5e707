"""Resource quantities.

`isInteger` and `asApproximateFloat` depend on how Kubernetes stores a quantity: `1000m` is not an integer, but `1` is.
So this module keeps the same digits and scale, which `apimachinery.quantity` does not.
"""

import operator
import re
from dataclasses import dataclass, field
from typing import ClassVar

from windlass.apimachinery.quantity import MAX_LENGTH, NANO
from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.overloads import Use, declare, overload, succeeds
from windlass_kinds.cel.values import MAX_INT, MIN_INT

QUANTITY = "kubernetes.Quantity"
_SYNTAX = re.compile(r"([+-]?)0*+([0-9]*+)(?:\.([0-9]*+))?(?:([KMGTPE])i|([numkMGTPE]?)|[eE]([+-]?[0-9]{1,18}))")
_EXPONENTS = dict(zip(("n", "u", "m", "", *"kMGTPE"), range(-9, 19, 3), strict=True))
_MAX_EXPONENT = 1000
"""Larger exponents count as this one, so that no number has more digits than is cheap to compute with."""


@dataclass(frozen=True, slots=True, order=True)
class Quantity:
    """A quantity that is stored as some digits times 10 to the power of `scale`. `is_small`: they are in 64 bits."""

    cel_type: ClassVar[str] = QUANTITY
    nanos: int
    scale: int = field(compare=False)
    is_small: bool = field(compare=False)

    @property
    def digits(self) -> int:
        """The stored digits."""
        return int(self.nanos // 10 ** (self.scale + 9))


@overload(f"quantity(string) -> {QUANTITY}")
def parse_quantity(text: str) -> Quantity:
    """Parse a quantity. Raises EvaluationError."""
    found = _SYNTAX.fullmatch(text) if 0 < len(text) <= MAX_LENGTH else None
    if found is None:
        raise EvaluationError(
            "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
        )
    sign, whole, fraction, binary, decimal, exponent = found.groups("")
    whole = whole or "0"
    power = " KMGTPE".index(binary) if binary else 0
    scale = max(-_MAX_EXPONENT, min(int(exponent or _EXPONENTS[decimal]), _MAX_EXPONENT)) - len(fraction)
    digits = int(whole + fraction) << 10 * power
    is_small = not fraction and len(whole) + 3 * power <= 14 if binary else len(whole + fraction) <= 18 and scale >= -9
    # Negating twice turns floor division into rounding up.
    nanos = digits * 10 ** (scale + 9) if scale >= -9 else -(-digits // 10 ** -(scale + 9))
    if binary and nanos > MAX_INT * NANO:
        nanos = MAX_INT * NANO
        scale = 0
    elif not is_small:
        scale = -9
    return Quantity(-nanos if sign == "-" else nanos, scale, is_small)


@overload("isInteger() -> bool", on=QUANTITY)
def _is_integer(quantity: Quantity) -> bool:
    return quantity.is_small and quantity.scale >= 0 and MIN_INT <= quantity.nanos // NANO <= MAX_INT


@overload("asInteger() -> int", on=QUANTITY)
def _as_integer(quantity: Quantity) -> int:
    if not _is_integer(quantity):
        raise EvaluationError("cannot convert value to integer")
    return quantity.nanos // NANO


@overload("asApproximateFloat() -> double", on=QUANTITY)
def _as_float(quantity: Quantity) -> float:
    # Unlike an int, a string can overflow to infinity.
    return float(str(quantity.digits)) * float(f"1e{quantity.scale}")


def _add(first: Quantity, second: Quantity | int, sign: int) -> Quantity:
    second = Quantity(second * NANO, 0, is_small=True) if isinstance(second, int) else second
    is_small = first.is_small and second.is_small
    scale = min(first.scale, second.scale)
    if is_small and not (first.nanos and second.nanos):
        scale = second.scale if second.nanos else first.scale
    total = Quantity(first.nanos + sign * second.nanos, scale, is_small)
    return total if MIN_INT <= total.digits <= MAX_INT else Quantity(total.nanos, scale, is_small=False)


def _sign(value: int) -> int:
    return (value > 0) - (value < 0)


declare("isQuantity(string) -> bool", succeeds(parse_quantity))
declare(f"sign({QUANTITY}) -> int", lambda quantity: _sign(quantity.nanos))
declare("sign() -> int", lambda quantity: _sign(quantity.nanos), on=QUANTITY, use=Use.LEGACY)
declare(f"compareTo({QUANTITY}) -> int", lambda first, second: _sign(first.nanos - second.nanos), on=QUANTITY)
declare(f"isGreaterThan({QUANTITY}) -> bool", operator.gt, on=QUANTITY)
declare(f"isLessThan({QUANTITY}) -> bool", operator.lt, on=QUANTITY)
for _other in (QUANTITY, "int"):
    declare(f"add({_other}) -> {QUANTITY}", lambda first, second: _add(first, second, 1), on=QUANTITY)
    declare(f"sub({_other}) -> {QUANTITY}", lambda first, second: _add(first, second, -1), on=QUANTITY)
declare("compareTo(int) -> int", lambda first, second: _sign(first.nanos - second * NANO), on=QUANTITY, use=Use.LEGACY)
declare("isGreaterThan(int) -> bool", lambda first, second: first.nanos > second * NANO, on=QUANTITY, use=Use.LEGACY)
declare("isLessThan(int) -> bool", lambda first, second: first.nanos < second * NANO, on=QUANTITY, use=Use.LEGACY)
