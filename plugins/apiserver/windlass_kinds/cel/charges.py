"""What a call is charged at run time.

`call_costs` has Kubernetes' estimate, which only decides whether a rule is accepted.

A function is charged before it runs, for the worst case of its arguments. Where the work is the product of two
arguments, so is the charge. A result that can be much larger than the arguments is charged too.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from windlass_kinds.cel.budget import Budget

Charge = Callable[[Budget, Sequence[Any]], None]
_COMPARISONS_PER_STEP = 256
GROWING = frozenset({"replace", "split", "join", "format"})
"""Functions whose result is charged."""


def _nothing(_budget: Budget, _values: Sequence[Any]) -> None:
    """Charge a function whose cost does not depend on the size of its arguments."""


def _lengths(budget: Budget, values: Sequence[Any], *, times: int = 1, fixed: int = 0) -> None:
    before = budget.left
    for value in values:
        budget.spend_length(value)
    budget.spend((before - budget.left) * (times - 1) + fixed)


def _contents(budget: Budget, values: Sequence[Any], *, times: int) -> None:
    for value in values:
        budget.spend_size(value, times)


def _parsing(budget: Budget, values: Sequence[Any], *, times: int = 1, fixed: int = 0) -> None:
    """Charge for each character of a string."""
    budget.spend(fixed)
    for value in values:
        if type(value) is str:
            budget.spend(len(value) * times)
        else:
            budget.spend_length(value)


def _search(budget: Budget, values: Sequence[Any], *, times: int = 1) -> None:
    """Charge for finding a part of a string, or an item of a list. Python may compare a part at every position."""
    if len(values) < 2 or isinstance(values[0], list):
        if len(values) == 2:
            budget.spend_membership(values[1], values[0])
        return
    _lengths(budget, values)
    text, part = values[:2]
    if type(text) is str and type(part) is str:
        positions = max(0, len(text) - len(part) + 1)
        budget.spend(positions * len(part) * times // _COMPARISONS_PER_STEP)


def _pairs(budget: Budget, values: Sequence[Any], *, both_ways: bool = False) -> None:
    """Charge for looking up each item of one list in another."""
    _lengths(budget, values)
    if len(values) == 2 and all(isinstance(value, list) for value in values):
        for items, wanted in (values, values[::-1]) if both_ways else (values,):
            for item in wanted:
                budget.spend_membership(item, items)


def _range(budget: Budget, values: Sequence[Any]) -> None:
    """Charge for the items of `lists.range` before they take memory."""
    budget.spend(sum(max(0, count) for count in values if type(count) is int))


def _format(budget: Budget, values: Sequence[Any]) -> None:
    _parsing(budget, values[:1], times=2)
    _contents(budget, values[1:], times=16)


def _time_part(budget: Budget, values: Sequence[Any]) -> None:
    """Charge more for a named time zone, which may have to be read from a file."""
    _parsing(budget, values, fixed=300 if len(values) > 1 else 8)


def _each(names: str, charge: Charge) -> dict[str, Charge]:
    return dict.fromkeys(names.split(), charge)


_CHARGES: dict[str, Charge] = {
    **_each("size type dyn optional.of optional.ofNonZeroValue first last", _nothing),
    **_each("contains indexOf lastIndexOf split", _search),
    "replace": partial(_search, times=2),
    **_each("sets.contains sets.intersects", _pairs),
    "sets.equivalent": partial(_pairs, both_ways=True),
    **_each("isSorted min max sum", partial(_contents, times=3)),
    "sort": partial(_contents, times=16),
    "flatten": partial(_contents, times=4),
    "distinct": lambda budget, values: _pairs(budget, [*values, *values]),
    "lists.range": _range,
    "format": _format,
    **_each("lowerAscii upperAscii strings.quote trim int uint", partial(_lengths, times=4)),
    **_each("validate url isURL double serviceAccount", partial(_parsing, fixed=8)),
    **_each("semver isSemver duration", partial(_parsing, times=2, fixed=8)),
    **_each("ip isIP cidr isCIDR ip.isCanonical containsIP containsCIDR", partial(_parsing, fixed=32)),
    **_each("quantity isQuantity add sub asApproximateFloat timestamp string masked", partial(_lengths, fixed=16)),
    **_each("getFullYear getMonth getDate getDayOfMonth getDayOfWeek getDayOfYear", _time_part),
    **_each("getHours getMinutes getSeconds getMilliseconds", _time_part),
    **_each("matches find findAll", partial(_lengths, fixed=8)),
    "check": partial(_lengths, fixed=2000),  # Kubernetes allows 2 in an expression, and 28 in all
}


def charge_for(name: str) -> Charge:
    """Return the function that charges for a call's arguments."""
    return _CHARGES.get(name, _lengths)
