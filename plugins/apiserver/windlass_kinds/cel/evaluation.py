"""Closures for the constructs that decide which of their operands run: logical operators and macros."""

from collections.abc import Callable, Iterator
from typing import Any

from windlass_kinds.cel.charges import charge_for
from windlass_kinds.cel.errors import EvaluationError, no_overload
from windlass_kinds.cel.library.lists import sorted_by
from windlass_kinds.cel.syntax import Node
from windlass_kinds.cel.values import NONE, Optional, truth

Scope = dict[str, Any]
"""Variables by name, and the budget under BUDGET."""
Run = Callable[[Scope], Any]
Loop = Callable[[Scope], Iterator[tuple[Scope, Any]]]
"""Yields the variables of each iteration, which are valid only until the next, and the value of the first one."""
BUDGET = "$"
_STEPS_PER_ERROR = 16
"""The cost of an error after which evaluation continues."""


def _logical(left: Run, right: Run, *, decisive: bool) -> Run:
    """Return `||` or `&&`. As CEL specifies, one decisive operand is enough, even if the other one raises an error."""

    def predicate(variables: Scope) -> bool:
        try:
            if truth(left(variables)) is decisive:
                return decisive
        except EvaluationError:
            variables[BUDGET].spend(_STEPS_PER_ERROR)
            if truth(right(variables)) is decisive:
                return decisive
            raise
        return truth(right(variables))

    return predicate


def _fallback(first: Run, second: Run, *, unwraps: bool) -> Run:
    """Return `orValue` or `or`. A value that is not optional counts as present."""

    def run(variables: Scope) -> Any:
        found = first(variables)
        if type(found) is not Optional:
            return found
        if not found.is_present:
            return second(variables)
        return found.value if unwraps else found

    return run


LAZY: dict[str, Callable[..., Run]] = {
    "_&&_": lambda left, right: _logical(left, right, decisive=False),
    "_||_": lambda left, right: _logical(left, right, decisive=True),
    "!_": lambda operand: lambda variables: not truth(operand(variables)),
    "_?_:_": lambda test, yes, no: lambda variables: (yes if truth(test(variables)) else no)(variables),
    "orValue": lambda first, second: _fallback(first, second, unwraps=True),
    "or": lambda first, second: _fallback(first, second, unwraps=False),
}


def charged(run: Run, steps: int) -> Run:
    """Return a closure that charges steps whenever it runs."""

    def charge(variables: Scope) -> Any:
        variables[BUDGET].spend(steps)
        return run(variables)

    return charge


def build_loop(node: Node, parts: list[Run], steps: int) -> Run:
    """Return the closure of a macro, from those of its range, its filter and its body. An iteration costs `steps`."""
    items, *bodies = parts
    if node.value in ("optMap", "optFlatMap"):
        return _optional_map(items, node.variables[0], bodies[0], wraps=node.value == "optMap")
    if node.value == "sortBy":
        return _sorting(_looping(_only_list(items), node.variables, steps), bodies[0])
    loop = (_looping if len(node.variables) == 1 else _looping_in_pairs)(items, node.variables, steps)
    if len(bodies) > 1:
        loop = _filtered(loop, bodies[0])
    return _LOOPS[node.value](loop, bodies[-1])


def _range(value: Any) -> list[Any] | dict[Any, Any]:
    if not isinstance(value, list | dict):
        raise no_overload()
    return value


def _looping(items: Run, names: tuple[str, ...], steps: int) -> Loop:
    (name,) = names

    def loop(variables: Scope) -> Iterator[tuple[Scope, Any]]:
        spend = variables[BUDGET].spend
        inner = {**variables}
        for item in _range(items(variables)):
            spend(steps)
            inner[name] = item
            yield inner, item

    return loop


def _looping_in_pairs(items: Run, names: tuple[str, ...], steps: int) -> Loop:
    first, second = names

    def loop(variables: Scope) -> Iterator[tuple[Scope, Any]]:
        values = _range(items(variables))
        spend = variables[BUDGET].spend
        inner = {**variables}
        for key, value in values.items() if isinstance(values, dict) else enumerate(values):
            spend(steps + 1)
            inner[first] = key
            inner[second] = value
            yield inner, key

    return loop


def _filtered(loop: Loop, test: Run) -> Loop:
    return lambda variables: (step for step in loop(variables) if truth(test(step[0])))


def _quantifier(loop: Loop, body: Run, *, decisive: bool) -> Run:
    def predicate(variables: Scope) -> bool:
        first_error: EvaluationError | None = None
        for inner, _ in loop(variables):
            try:
                if truth(body(inner)) is decisive:
                    return decisive
            except EvaluationError as error:
                variables[BUDGET].spend(_STEPS_PER_ERROR)
                first_error = first_error or error.with_traceback(None)
        if first_error is not None:
            try:
                raise first_error
            finally:
                del first_error  # its traceback has this frame
        return not decisive

    return predicate


def _exactly_one(loop: Loop, test: Run) -> Run:
    return lambda variables: sum(truth(test(inner)) for inner, _ in loop(variables)) == 1


def _mapping(loop: Loop, body: Run) -> Run:
    return lambda variables: [body(inner) for inner, _ in loop(variables)]


def _only_list(items: Run) -> Run:
    def run(variables: Scope) -> list[Any]:
        value = items(variables)
        if not isinstance(value, list):
            raise no_overload()
        return value

    return run


def _sorting(loop: Loop, key: Run) -> Run:
    def run(variables: Scope) -> list[Any]:
        items = []
        keys = []
        for inner, item in loop(variables):
            items.append(item)
            keys.append(key(inner))
        charge_for("sort")(variables[BUDGET], [keys])
        return sorted_by(items, keys)

    return run


def _merging(loop: Loop, body: Run) -> Run:
    def run(variables: Scope) -> dict[Any, Any]:
        merged: dict[Any, Any] = {}
        for inner, _ in loop(variables):
            entries = body(inner)
            if not isinstance(entries, dict):
                raise no_overload()
            variables[BUDGET].spend_size(list(entries))
            for key, value in entries.items():
                if key in merged:
                    raise EvaluationError(f"insert failed: key {key} already exists")
                merged[key] = value
        return merged

    return run


_LOOPS: dict[str, Callable[[Loop, Run], Run]] = {
    "all": lambda loop, body: _quantifier(loop, body, decisive=False),
    "exists": lambda loop, body: _quantifier(loop, body, decisive=True),
    "exists_one": _exactly_one,
    "existsOne": _exactly_one,
    "map": _mapping,
    "transformList": _mapping,
    "transformMap": lambda loop, body: lambda variables: {key: body(inner) for inner, key in loop(variables)},
    "transformMapEntry": _merging,
    "filter": lambda loop, test: lambda variables: [item for inner, item in loop(variables) if truth(test(inner))],
}


def _optional_map(target: Run, name: str, body: Run, *, wraps: bool) -> Run:
    def run(variables: Scope) -> Any:
        optional = target(variables)
        if type(optional) is not Optional:
            raise no_overload()
        if not optional.is_present:
            return NONE
        result = body({**variables, name: optional.value})
        return Optional(result) if wraps else result

    return run
