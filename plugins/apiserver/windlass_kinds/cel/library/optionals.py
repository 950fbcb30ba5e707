"""The functions on optional values."""

from typing import Any

from windlass_kinds.cel.errors import EvaluationError, no_overload
from windlass_kinds.cel.library.overloads import declare, overload
from windlass_kinds.cel.values import NONE, SECOND, Duration, Optional, Timestamp

_ZERO_TIMES = (Duration(0), Timestamp(-62135596800 * SECOND))  # Go's zero time is in the year 1

for _container, _key in (("list(V)", "int"), ("map(K, V)", "K")):
    declare(f"_[?_]({_container}, {_key}) -> optional_type(V)", None)
    declare(f"_[?_](optional_type({_container}), {_key}) -> optional_type(V)", None)
    declare(f"_[_](optional_type({_container}), {_key}) -> optional_type(V)", None)
declare("or(optional_type(T)) -> optional_type(T)", None, on="optional_type(T)")
declare("orValue(T) -> T", None, on="optional_type(T)")
declare("optional.of(T) -> optional_type(T)", Optional)
declare("optional.none() -> optional_type(T)", lambda: NONE)
declare("hasValue() -> bool", lambda optional: optional.is_present, on="optional_type(T)")
declare("first() -> optional_type(T)", lambda items: Optional(items[0]) if items else NONE, on="list(T)")
declare("last() -> optional_type(T)", lambda items: Optional(items[-1]) if items else NONE, on="list(T)")


@overload("optional.ofNonZeroValue(T) -> optional_type(T)")
def _of_non_zero(value: Any) -> Optional:
    return Optional(value) if value and value not in _ZERO_TIMES else NONE


@overload("value() -> T", on="optional_type(T)")
def _value(optional: Optional) -> Any:
    if not optional.is_present:
        raise EvaluationError("optional.none() dereference")
    return optional.value


@overload("optional.unwrap(list(optional_type(T))) -> list(T)")
@overload("unwrapOpt() -> list(T)", on="list(optional_type(T))")
def _unwrap(items: list[Any]) -> list[Any]:
    if any(type(item) is not Optional for item in items):
        raise no_overload("unwrap")
    return [item.value for item in items if item.is_present]
