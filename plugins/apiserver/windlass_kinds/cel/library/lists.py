"""The functions on lists, and those that treat lists as sets."""

from collections.abc import Callable, Iterable, Iterator
from functools import partial, reduce
from itertools import pairwise
from typing import Any

from windlass_kinds.cel.errors import EvaluationError, no_overload
from windlass_kinds.cel.library.operators import LEGACY_ORDERED, ORDERED, is_in
from windlass_kinds.cel.library.overloads import FUNCTIONS, Dispatch, Use, declare, overload
from windlass_kinds.cel.values import Duration, Uint, equal, static_name

_ZEROS = {"int": 0, "uint": Uint(0), "double": 0.0, "duration": Duration(0)}


def _operator(name: str) -> Callable[[Any, Any], Any]:
    dispatch = Dispatch(name, [candidate for candidate in FUNCTIONS[name] if candidate.use is not Use.LEGACY])
    return lambda first, second: dispatch[type(first), type(second)](first, second)


_is_less = _operator("_<_")
_add = _operator("_+_")


def _less(first: Any, second: Any) -> bool:
    try:
        return bool(_is_less(first, second))
    except EvaluationError:  # Kubernetes passes over NaN and values of another type
        return False


def _comparable(name: str, items: list[Any]) -> list[Any]:
    if items and static_name(type(items[0])) not in ORDERED + LEGACY_ORDERED:
        raise no_overload(name)
    return items


def _is_sorted(items: list[Any]) -> bool:
    return not any(_less(after, before) for before, after in pairwise(_comparable("isSorted", items)))


def _extreme(name: str, items: list[Any]) -> Any:
    if not _comparable(name, items):
        raise EvaluationError(f"{name} called on empty list")
    found = items[0]
    for item in items[1:]:
        is_better = _less(item, found) if name == "min" else _less(found, item)
        if is_better:
            found = item
    return found


def _sum(zero: Any, items: list[Any]) -> Any:
    if items and static_name(type(items[0])) not in _ZEROS:
        raise no_overload("sum")
    return reduce(_add, items) if items else zero


for _item in ORDERED:
    declare("isSorted() -> bool", _is_sorted, on=f"list({_item})")
    declare(f"min() -> {_item}", partial(_extreme, "min"), on=f"list({_item})")
    declare(f"max() -> {_item}", partial(_extreme, "max"), on=f"list({_item})")
for _item, _zero in _ZEROS.items():
    declare(f"sum() -> {_item}", partial(_sum, _zero), on=f"list({_item})")


def _first_index(items: list[Any], wanted: Any, indexes: Iterable[int]) -> int:
    return next((index for index in indexes if equal(items[index], wanted)), -1)


declare("indexOf(T) -> int", lambda items, item: _first_index(items, item, range(len(items))), on="list(T)")
declare("lastIndexOf(T) -> int", lambda items, item: _first_index(items, item, range(len(items))[::-1]), on="list(T)")


@overload("sets.contains(list(T), list(T)) -> bool")
def _contains(items: list[Any], others: list[Any]) -> bool:
    return all(is_in(other, items) for other in others)


@overload("sets.equivalent(list(T), list(T)) -> bool")
def _equivalent(items: list[Any], others: list[Any]) -> bool:
    return _contains(items, others) and _contains(others, items)


@overload("sets.intersects(list(T), list(T)) -> bool")
def _intersects(items: list[Any], others: list[Any]) -> bool:
    return any(is_in(other, items) for other in others)


@overload("slice(int, int) -> list(T)", on="list(T)")
def _slice(items: list[Any], start: int, end: int) -> list[Any]:
    if not 0 <= start <= end <= len(items):
        raise EvaluationError(f"cannot slice({start}, {end}) a list of {len(items)} items")
    return items[start:end]


@overload("flatten() -> list(T)", on="list(list(T))")
@overload("flatten(int) -> list(dyn)", on="list(dyn)")
def _flatten(items: list[Any], depth: int = 1) -> list[Any]:
    if depth < 0:
        raise EvaluationError("level must be non-negative")
    return list(_leaves(items, depth))


def _leaves(items: list[Any], depth: int) -> Iterator[Any]:
    for item in items:
        if depth and isinstance(item, list):
            yield from _leaves(item, depth - 1)
        else:
            yield item


@overload("distinct() -> list(T)", on="list(T)")
def _distinct(items: list[Any]) -> list[Any]:
    found: list[Any] = []
    for item in items:
        if not is_in(item, found):
            found.append(item)
    return found


def sorted_by(items: list[Any], keys: list[Any]) -> list[Any]:
    """Return the items in the order of their keys. Raises EvaluationError unless all keys have one ordered type."""
    types = {static_name(kind) for kind in set(map(type, keys))}
    if len(types) > 1 or not types.issubset(ORDERED):
        raise EvaluationError("list elements must be comparable and have the same type")
    return [items[index] for index in sorted(range(len(items)), key=keys.__getitem__)]


declare("reverse() -> list(T)", lambda items: items[::-1], on="list(T)")
declare("lists.range(int) -> list(int)", lambda count: list(range(count)))
for _item in ORDERED:
    declare(f"sort() -> list({_item})", lambda items: sorted_by(items, items), on=f"list({_item})")
