"""Compile syntax trees to closures.

The closures choose overloads by the types of their values, so they do not need a successful type check. An expression
that is stored keeps working even if it would be rejected today.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

from windlass_kinds.cel.budget import BYTES_PER_STEP, COMPOUND, Budget
from windlass_kinds.cel.charges import GROWING, charge_for
from windlass_kinds.cel.checker import check_types
from windlass_kinds.cel.errors import CompileError, EvaluationError, no_overload
from windlass_kinds.cel.evaluation import BUDGET, LAZY, Run, Scope, build_loop, charged
from windlass_kinds.cel.library import Dispatch, Overload, Use, overloads_of
from windlass_kinds.cel.library.patches import Constructed
from windlass_kinds.cel.library.regex import SEARCHES
from windlass_kinds.cel.schemas import unescaped
from windlass_kinds.cel.syntax import Node, parse
from windlass_kinds.cel.types import DYN, Type
from windlass_kinds.cel.values import NONE, NUMBERS, TYPE_NAMES, KeyedList, Optional, TypeName, equal, lookup

_MAX_PREPAID_STEPS = 8
"""A larger operand that may be skipped is charged only when it runs. For a smaller one, that would take too long."""


@dataclass(frozen=True, slots=True)
class Program:
    """A compiled expression. `names` are the variables that it uses. `type` is `dyn` if it has type errors."""

    run_in: Run
    type: Type
    names: frozenset[str]

    def run(self, variables: Mapping[str, Any], budget: Budget) -> Any:
        """Evaluate the expression. Raises EvaluationError, and BudgetError if it exceeds the cost limit."""
        try:
            return self.run_in({**variables, BUDGET: budget})
        except RecursionError:
            raise EvaluationError("values are nested too deeply") from None
        except (TypeError, AttributeError, ValueError, LookupError, ArithmeticError) as error:
            raise EvaluationError(f"a value does not match its schema: {error}") from None


def compile_expression(
    source: str, variables: Mapping[str, Type], *, can_bind: bool = False, can_patch: bool = False
) -> Program:
    """Compile a stored expression. Any error in it is reported when it runs. `can_bind` enables `cel.bind`."""
    try:
        with suppress(CompileError):
            checked = check_types(source, variables, can_bind=can_bind, can_patch=can_patch)
            return _Compiler(checked.overloads).program(checked.tree, checked.type)
        return _Compiler({}).program(parse(source), DYN)
    except (CompileError, RecursionError) as error:
        problem = f"compilation failed: {error}"

    def fail(_variables: Scope) -> Any:
        raise EvaluationError(problem)

    return Program(fail, DYN, frozenset())


class _Compiler:
    """Compiles one expression. `bound` holds the variables of the enclosing macros."""

    def __init__(self, overloads: Mapping[Node, Sequence[Overload]]) -> None:
        self._overloads = overloads
        self._names: set[str] = set()
        self._bind_names: set[str] = set()

    def program(self, tree: Node, result: Type) -> Program:
        return Program(self._compile(tree, frozenset())[0], result, frozenset(self._names))

    def _compile(self, node: Node, bound: frozenset[str]) -> tuple[Run, int]:
        """Return a closure, and the steps that an enclosing loop has to charge for it."""
        if node.kind == "name":
            return self._name(node.value, bound), 1
        inner = bound.union(node.variables)
        parts = []
        steps = []
        is_call = node.kind in ("call", "method")
        if node.kind == "bind":
            self._bind_names.update(node.variables)
        for index, part in enumerate(node.parts):
            run, count = self._compile(part, inner if index else bound)
            if index and is_call and node.value in LAZY and count > _MAX_PREPAID_STEPS:
                run = charged(run, count)
                count = 0
            parts.append(run)
            steps.append(count)
        if node.kind in ("select", "optional_select", "has"):
            steps.append(len(node.value) // BYTES_PER_STEP)
        if node.kind == "loop":
            return build_loop(node, parts, sum(steps[1:])), 1 + sum(steps)
        return self._call(node, parts) if is_call else _BUILDERS[node.kind](node, parts), 1 + sum(steps)

    def _name(self, name: str, bound: frozenset[str]) -> Run:
        if name not in bound:
            if name in TYPE_NAMES:
                return _constant(TypeName(name))
            self._names.add(name)
        elif name in self._bind_names:
            return _bound_value(name)
        return lambda variables: variables[name]

    def _call(self, node: Node, arguments: list[Run]) -> Run:
        name = node.value
        overloads = overloads_of(name, len(arguments), is_method=node.kind == "method")
        if node in self._overloads:
            # The static types come first, because only they can tell what the sum of an empty list is.
            overloads = [
                *self._overloads[node],
                *(candidate for candidate in overloads if candidate.use is not Use.LEGACY),
            ]
        if overloads and name in LAZY:
            return LAZY[name](*arguments)
        if name in _OPERATORS:
            return _OPERATORS[name](*arguments)
        dispatch = Dispatch(name, overloads)
        return (
            _arithmetic(dispatch, *arguments)
            if name[0] == "_" and len(arguments) == 2
            else _calling(dispatch, arguments)
        )


def _constant(value: Any) -> Run:
    return lambda _variables: value


def _field_name(identifier: str) -> Callable[[Any], str]:
    """Return a function that finds the key of a field in a value. Only objects have escaped names; maps do not."""
    name = unescaped(identifier)
    return lambda value: identifier if isinstance(value, dict) and identifier in value else name


def _select(node: Node, parts: list[Run]) -> Run:
    (operand,) = parts
    name = node.value
    key_in = _field_name(node.value)

    def select(variables: Scope) -> Any:
        value = operand(variables)
        if type(value) is dict and name in value:
            return value[name]
        return _item(value, key_in(value))

    return select


def _optional_select(node: Node, parts: list[Run]) -> Run:
    (operand,) = parts
    key_in = _field_name(node.value)

    def run(variables: Scope) -> Any:
        value = operand(variables)
        return lookup(value, key_in(value))

    return run


def _has(node: Node, parts: list[Run]) -> Run:
    (operand,) = parts
    name = node.value
    field = unescaped(node.value)

    def has(variables: Scope) -> bool:
        value = operand(variables)
        return name in value or field in value if isinstance(value, dict) else lookup(value, field).is_present

    return has


def _item(container: Any, key: Any) -> Any:
    found = lookup(container, key)
    if type(container) is Optional:
        return found
    if not found.is_present:
        raise EvaluationError(f"{'index out of bounds' if isinstance(container, list) else 'no such key'}: {key}")
    return found.value


def _list(node: Node, items: list[Run]) -> Run:
    if all(part.kind == "literal" for part in node.parts):  # shared, because no function changes a list
        return _constant([part.value for part in node.parts])

    def run(variables: Scope) -> Any:
        values = [item(variables) for item in items]
        return [value for value in values if value is not _OMITTED]

    return run


def _map(_node: Node, parts: list[Run]) -> Run:
    pairs = list(zip(map(_key, parts[::2]), parts[1::2], strict=True))

    def run(variables: Scope) -> Any:
        entries = {}
        for key, item in pairs:
            value = item(variables)
            if value is not _OMITTED:
                entries[key(variables)] = value
        return entries

    return run


def _construct(node: Node, parts: list[Run]) -> Run:
    fields = _map(node, parts)
    return lambda variables: Constructed(node.value, fields(variables))


def _entry(_node: Node, parts: list[Run]) -> Run:
    def entry(variables: Scope) -> Any:
        optional = parts[0](variables)
        if type(optional) is not Optional:
            raise no_overload()
        return optional.value if optional.is_present else _OMITTED

    return entry


def _bind(node: Node, parts: list[Run]) -> Run:
    (name,) = node.variables
    (value, body) = parts

    def bind(variables: Scope) -> Any:
        inner = {**variables}
        try:
            inner[name] = value(variables)
        except EvaluationError as error:
            inner[name] = error.with_traceback(None)  # it counts only if the body reads the variable
        return body(inner)

    return bind


def _bound_value(name: str) -> Run:
    def read(variables: Scope) -> Any:
        value = variables[name]
        if type(value) is EvaluationError:
            raise EvaluationError(
                *value.args
            )  # the original would get a traceback that refers to the scope, which is a cycle
        return value

    return read


_OMITTED = object()
_BUILDERS: dict[str, Callable[[Node, list[Run]], Run]] = {
    "literal": lambda node, _parts: _constant(node.value),
    "select": _select,
    "optional_select": _optional_select,
    "has": _has,
    "list": _list,
    "map": _map,
    "construct": _construct,
    "entry": _entry,
    "bind": _bind,
}


def _calling(dispatch: Dispatch, arguments: list[Run]) -> Run:
    charge = charge_for(dispatch.name)
    takes_budget = dispatch.name in SEARCHES
    is_growing = dispatch.name in GROWING

    def call(variables: Scope) -> Any:
        values = [argument(variables) for argument in arguments]
        budget = variables[BUDGET]
        charge(budget, values)
        function = dispatch[tuple(map(type, values))]
        result = function(budget, *values) if takes_budget else function(*values)
        if is_growing:
            budget.spend_length(result)
        return result

    return call


def _arithmetic(dispatch: Dispatch, left: Run, right: Run) -> Run:
    """Like `_calling`, but faster for binary operators."""

    def binary(variables: Scope) -> Any:
        first = left(variables)
        second = right(variables)
        if type(first) is KeyedList:  # both are indexed by their contents
            variables[BUDGET].spend_size([first, second], 2)
        elif type(second) not in NUMBERS:
            variables[BUDGET].spend_length(first)
            variables[BUDGET].spend_length(second)
        return dispatch[type(first), type(second)](first, second)

    return binary


def _equality(left: Run, right: Run, *, wanted: bool) -> Run:
    def compare(variables: Scope) -> bool:
        first = left(variables)
        second = right(variables)
        if type(second) not in NUMBERS:
            variables[BUDGET].spend_size(second)
            # A list of the type `set` or `map` is read in full, however little it has in common with the other.
            if isinstance(first, COMPOUND) and second and second is not NONE:
                variables[BUDGET].spend_size(first, 4 if type(first) is KeyedList else 1)
        return equal(first, second) is wanted

    return compare


def _membership(left: Run, right: Run) -> Run:
    dispatch = Dispatch("@in", overloads_of("@in", 2, is_method=False))

    def contains(variables: Scope) -> Any:
        item = left(variables)
        container = right(variables)
        if isinstance(container, list):
            variables[BUDGET].spend_membership(item, container)
        else:
            variables[BUDGET].spend_size(item)
        return dispatch[type(item), type(container)](item, container)

    return contains


def _key(run: Run) -> Run:
    """Return a closure that charges for a key, which is compared, or quoted in an error."""

    def key(variables: Scope) -> Any:
        value = run(variables)
        if type(value) not in NUMBERS:
            variables[BUDGET].spend_size(value)
        return value

    return key


def _index(container: Run, key: Run, *, find: Callable[[Any, Any], Any]) -> Run:
    charged_key = _key(key)
    return lambda variables: find(container(variables), charged_key(variables))


_OPERATORS: dict[str, Callable[[Run, Run], Run]] = {
    "_==_": lambda left, right: _equality(left, right, wanted=True),
    "_!=_": lambda left, right: _equality(left, right, wanted=False),
    "@in": _membership,
    "_[_]": partial(_index, find=_item),
    "_[?_]": partial(_index, find=lookup),
}
