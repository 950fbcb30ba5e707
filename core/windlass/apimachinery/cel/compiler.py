"""Type-check syntax trees and compile them to closures."""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from windlass.aio.fairness import spend
from windlass.apimachinery.cel import authorizer, formats, libraries
from windlass.apimachinery.cel.budget import Budget
from windlass.apimachinery.cel.errors import CompileError, EvaluationError, no_overload
from windlass.apimachinery.cel.functions import FUNCTIONS, Function
from windlass.apimachinery.cel.operators import OPERATORS, negative
from windlass.apimachinery.cel.syntax import Node, parse
from windlass.apimachinery.cel.types import (
    BOOL,
    DYN,
    INT,
    KNOWN,
    LIST,
    MAP,
    NULL,
    STRING,
    Type,
    addable,
    comparable,
    type_of_schema,
)
from windlass.apimachinery.cel.values import NONE, Optional, Semver, TypeName, below

Scope = dict[str, Any]
"""Variables by name, and the budget under BUDGET."""
Run = Callable[[Scope], Any]
BUDGET = "$"
NAMESPACES = frozenset({"optional", "sets", "ip", "format"})
TYPE_NAMES = frozenset({"bool", "int", "uint", "double", "string", "bytes", "list", "map", "null_type", "type"})
COMPARISONS = frozenset({"==", "!=", "<", "<=", ">", ">=", "in"})
FREE = frozenset({"size", "type", "dyn", "hasValue", "orValue"})
"""Functions whose cost does not depend on the size of their arguments."""
PAIRING = frozenset({"sets.contains", "sets.intersects", "sets.equivalent"})
"""Functions that compare each item of one list with each item of another."""
PARSING = frozenset({"validate", "semver", "isSemver"})
"""Functions that parse their last argument. They cost a step for each character."""
MACROS: dict[str, dict[int, int]] = {
    **{name: {2: 1, 3: 2} for name in ("all", "exists", "exists_one", "existsOne")},
    **{name: {3: 2, 4: 2} for name in ("transformList", "transformMap", "transformMapEntry")},
    **{name: {2: 1} for name in ("filter", "optMap", "optFlatMap")},
    "map": {2: 1, 3: 1},
}
"""For each macro, the number of loop variables by the number of arguments."""
_ESCAPED = re.compile("__([a-z]+)__")
_SIGNS = {"underscores": "__", "dot": ".", "dash": "-", "slash": "/"}
assert all((authorizer, formats, libraries))  # imported for the functions that they register


class Typed(NamedTuple):
    """A compiled subexpression: its closure and its static type."""

    run: Run
    type: Type


@dataclass(frozen=True, slots=True)
class Program:
    """A compiled expression. `names`: the variables that it uses."""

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


def compile_expression(source: str, variables: Mapping[str, Type], result: Type = DYN) -> Program:
    """Compile an expression over variables of known types. Raises CompileError."""
    spend(len(source))
    tree = parse(source)
    compiler = _Compiler(source)
    try:
        typed = compiler.compile(tree, dict(variables))
    except RecursionError:
        raise CompileError(source, tree.at, "the expression is nested too deeply") from None
    if result.name != DYN.name and typed.type.name not in (DYN.name, result.name):
        raise CompileError(source, tree.at, f"expression must evaluate to {result.name}, not {typed.type.name}")
    return Program(typed.run, typed.type, frozenset(compiler.names))


class _Compiler:
    """Compiles one expression."""

    def __init__(self, source: str) -> None:
        self._source = source
        self.names: set[str] = set()

    def compile(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        """Compile a node and its children."""
        build: Callable[[Node, Mapping[str, Type]], Typed] = getattr(self, f"_{node.kind}")
        return build(node, scope)

    def _error(self, node: Node, problem: str) -> CompileError:
        return CompileError(self._source, node.at, problem)

    def _parts(self, node: Node, scope: Mapping[str, Type]) -> list[Typed]:
        return [self.compile(part, scope) for part in node.parts if part is not None]

    # -- values

    def _literal(self, node: Node, _scope: Mapping[str, Type]) -> Typed:
        value = node.value
        names = {bool: "bool", int: "int", float: "double", str: "string", bytes: "bytes"}
        return Typed(lambda _variables: value, NULL if value is None else Type(names[type(value)]))

    def _name(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        name = node.value
        known = scope.get(name)
        if known is None:
            if name in TYPE_NAMES:
                return Typed(lambda _variables: TypeName(name), Type("type"))
            raise self._error(node, f"undeclared reference to '{name}' (in container '')")
        self.names.add(name)
        read = known.read
        if read is not None:
            return Typed(lambda variables: read(variables[name]), known._replace(read=None))
        return Typed(lambda variables: variables[name], known)

    def _list(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        items = [item.run for item in self._parts(node, scope)]
        return Typed(lambda variables: [item(variables) for item in items], LIST)

    def _map(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        parts = [part.run for part in self._parts(node, scope)]
        pairs = list(zip(parts[::2], parts[1::2], strict=True))
        return Typed(lambda variables: {key(variables): value(variables) for key, value in pairs}, MAP)

    # -- field selection and indexing

    def _field_type(self, node: Node, operand: Type, name: str) -> Type:
        """Return the type of a field."""
        if operand.fields is not None:
            declared = operand.fields.get(name)
            if declared is None:
                raise self._error(node, f"undefined field '{name}'")
            return type_of_schema(declared)
        if operand.name in KNOWN - {"map"}:
            raise self._error(node, f"type '{operand.name}' does not support field selection")
        return operand.item or DYN

    def _select(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        (operand,), name = self._parts(node, scope), unescaped(node.value)
        found = self._field_type(node, operand.type, name)
        inner, read = operand.run, found.read
        if node.optional:
            return Typed(lambda variables: below(inner(variables), name), DYN)

        def select(variables: Scope) -> Any:
            value = inner(variables)
            if type(value) is not dict:
                if isinstance(value, Optional):
                    return value.step(name)
                if not isinstance(value, dict):
                    raise no_overload()
                return value[name]  # a mapping that computes its values lazily
            item = value.get(name)
            if item is None and (name not in value or found is not DYN):
                raise EvaluationError(f"no such key: {name}")
            return item if read is None else read(item)

        return Typed(select, found._replace(read=None))

    def _index(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        operand, key = self._parts(node, scope)
        found = operand.type.item or DYN
        inner, place, read = operand.run, key.run, found.read
        if node.optional:
            return Typed(lambda variables: below(inner(variables), place(variables)), DYN)

        def index(variables: Scope) -> Any:
            value, at = inner(variables), place(variables)
            if isinstance(value, Optional):
                return value.step(at)
            if isinstance(value, list) and type(at) is int:
                if not 0 <= at < len(value):
                    raise EvaluationError(f"index out of bounds: {at}")
            elif not isinstance(value, dict):
                raise no_overload()
            elif at not in value:
                raise EvaluationError(f"no such key: {at}")
            return value[at] if read is None else read(value[at])

        return Typed(index, found._replace(read=None))

    # -- calls

    def _call(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        target, *arguments = node.parts
        if node.value == "has" and target is None:
            return self._has(node, scope)
        if node.value in MACROS and target is not None and len(arguments) > 1:
            return self._macro(node, scope)
        if target is None and node.value in _OPERATORS:
            return self._operator(node, scope)
        if target is not None and target.kind == "name" and target.value in NAMESPACES and target.value not in scope:
            return self._function(
                node, f"{target.value}.{node.value}", [self.compile(a, scope) for a in arguments if a], member=False
            )
        return self._function(node, node.value, self._parts(node, scope), member=target is not None)

    def _function(self, node: Node, name: str, arguments: list[Typed], *, member: bool) -> Typed:
        known = FUNCTIONS.get((name, member))
        if known is None:
            raise self._error(node, f"undeclared reference to '{name}' (in container '')")
        if not known.min_arguments <= len(arguments) <= known.max_arguments:
            raise self._error(node, _mismatch(name, arguments))
        return Typed(_calling(known, name, [argument.run for argument in arguments]), known.type)

    def _has(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        field = node.parts[1] if len(node.parts) == 2 else None
        if field is None or field.kind != "select":
            raise self._error(node, "invalid argument to has() macro")
        (operand,), name = self._parts(field, scope), unescaped(field.value)
        self._field_type(field, operand.type, name)
        inner = operand.run

        def has(variables: Scope) -> bool:
            return below(inner(variables), name).there

        return Typed(has, BOOL)

    def _operator(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        parts, name = self._parts(node, scope), node.value
        runs = [part.run for part in parts]
        if name in _LOGIC:
            logical = parts[:1] if name == "?:" else parts
            if any(part.type.name in KNOWN - {"bool"} for part in logical):
                raise self._error(node, _mismatch(f"_{name}_", parts))
            kind = BOOL if name != "?:" else parts[1].type if parts[1].type == parts[2].type else DYN
            return Typed(_LOGIC[name](*runs), kind)
        if name == "-_":
            return Typed(lambda variables: negative(runs[0](variables)), parts[0].type)
        one, other = parts[0].type, parts[1].type
        if name != "in" and not (comparable if name in COMPARISONS else addable)(one, other):
            raise self._error(node, _mismatch(f"_{name}_", parts))
        keeps_type = one.name == other.name and one.name in ("int", "double", "string")
        return Typed(_binary(name, *runs), BOOL if name in COMPARISONS else one if keeps_type else DYN)

    # -- loops

    def _macro(self, node: Node, scope: Mapping[str, Type]) -> Typed:
        target, *arguments = [part for part in node.parts if part is not None]
        count = MACROS[node.value].get(len(arguments), 0)
        names, bodies = [one.value for one in arguments[:count] if one.kind == "name"], arguments[count:]
        if not count or len(set(names)) != count:
            raise self._error(node, f"invalid arguments to {node.value}() macro")
        items = self.compile(target, scope)
        if items.type.name in KNOWN - {"list", "map", "object"}:
            raise self._error(node, f"expression of type '{items.type.name}' cannot be range of a comprehension")
        key = INT if items.type.name == "list" else DYN
        item = STRING if count == 1 and items.type.name in ("map", "object") else items.type.item or DYN
        inner = {**scope, names[0]: key, names[-1]: item._replace(read=None)}
        compiled = [self.compile(body, inner) for body in bodies]
        if node.value.startswith("opt"):
            return Typed(_OPTIONAL[node.value](items.run, names[0], compiled[0].run), DYN)
        loop = (_looping if count == 1 else _looping_in_pairs)(items.run, names, item.read, sum(map(_cost, bodies)))
        built = compiled[-1].type
        results = {"map": Type("list", built), "filter": Type("list", inner[names[-1]]), "transformList": Type("list", built),
                   "transformMap": DYN if key is INT else Type("map", built), "transformMapEntry": DYN}  # fmt: skip
        return Typed(_LOOPS[node.value](loop, *[one.run for one in compiled]), results.get(node.value, BOOL))


def unescaped(name: str) -> str:
    """Return the field name of an identifier: `__dash__` is a dash, and `__namespace__` escapes a reserved word."""
    return _ESCAPED.sub(lambda found: _SIGNS.get(found[1], found[1]), name) if "__" in name else name


def _mismatch(name: str, arguments: list[Typed]) -> str:
    listed = ", ".join(argument.type.name for argument in arguments)
    return f"found no matching overload for '{name}' applied to '({listed})'"


def _cost(node: Node | None) -> int:
    """Return the cost of a subexpression in steps, not counting the iterations of loops in it."""
    return 0 if node is None else 1 + sum(map(_cost, node.parts))


def _calling(known: Function, name: str, arguments: list[Run]) -> Run:
    function, free, pairing, parsing = known.run, name in FREE, name in PAIRING, name in PARSING

    def call(variables: Scope) -> Any:
        values = [argument(variables) for argument in arguments]
        if not free:
            for value in values:
                variables[BUDGET].spend_length(value)
        if pairing:
            variables[BUDGET].spend_pairs(*values)
        elif parsing and type(values[-1]) is str:
            variables[BUDGET].spend(len(values[-1]))
        try:
            return function(*values)
        except (TypeError, AttributeError):
            raise no_overload(name) from None
        except (ValueError, OverflowError, KeyError, ArithmeticError) as error:
            raise EvaluationError(f"{name}: {error}") from None

    return call


def _binary(name: str, left: Run, right: Run) -> Run:
    operate, whole = OPERATORS[name], name in ("==", "!=", "in")

    def binary(variables: Scope) -> Any:
        one, other = left(variables), right(variables)
        if type(other) in _SIZED:
            budget = variables[BUDGET]
            (budget.spend_size if whole else budget.spend_length)(other)
            budget.spend_length(one)
        return operate(one, other)

    return binary


_SIZED = frozenset({str, bytes, list, dict, Semver})


def _truth(value: Any) -> bool:
    if type(value) is not bool:
        raise no_overload()
    return value


def _logical_operator(decisive: bool) -> Callable[[Run, Run], Run]:  # noqa: FBT001 - the only argument
    """Return `||` or `&&`. As CEL specifies, one decisive operand is enough, even if the other one raises an error."""

    def build(left: Run, right: Run) -> Run:
        def predicate(variables: Scope) -> bool:
            try:
                if _truth(left(variables)) is decisive:
                    return decisive
            except EvaluationError:
                if _truth(right(variables)) is decisive:
                    return decisive
                raise
            return _truth(right(variables))

        return predicate

    return build


_LOGIC: dict[str, Callable[..., Run]] = {
    "&&": _logical_operator(decisive=False),
    "||": _logical_operator(decisive=True),
    "!_": lambda operand: lambda variables: not _truth(operand(variables)),
    "?:": lambda test, yes, no: lambda variables: (yes if _truth(test(variables)) else no)(variables),
}
_OPERATORS = frozenset({*_LOGIC, *OPERATORS, "-_"})
Loop = Callable[[Scope], Iterator[tuple[Scope, Any]]]


def _looping(items: Run, names: list[str], read: Callable[[Any], Any] | None, weight: int) -> Loop:
    """Return a loop that yields the variables and the item of each iteration. The variables are valid only until the next."""
    (name,) = names

    def loop(variables: Scope) -> Iterator[tuple[Scope, Any]]:
        values = items(variables)
        if not isinstance(values, list | dict):
            raise no_overload()
        spend, inner = variables[BUDGET].spend, {**variables}
        for value in list(values):
            spend(weight)
            item = inner[name] = value if read is None else read(value)
            yield inner, item

    return loop


def _looping_in_pairs(items: Run, names: list[str], read: Callable[[Any], Any] | None, weight: int) -> Loop:
    """Return a loop with two variables: an index or key, and its value. It yields the variables and the index or key."""
    first, second = names

    def loop(variables: Scope) -> Iterator[tuple[Scope, Any]]:
        values = items(variables)
        if not isinstance(values, list | dict):
            raise no_overload()
        spend, inner = variables[BUDGET].spend, {**variables}
        for key in values if isinstance(values, dict) else range(len(values)):
            spend(weight + 1)
            inner[first], inner[second] = key, values[key] if read is None else read(values[key])
            yield inner, key

    return loop


def _quantifier(decisive: bool) -> Callable[[Loop, Run], Run]:  # noqa: FBT001 - as above
    def build(loop: Loop, body: Run) -> Run:
        def predicate(variables: Scope) -> bool:
            last_error: EvaluationError | None = None
            for inner, _ in loop(variables):
                try:
                    if _truth(body(inner)) is decisive:
                        return decisive
                except EvaluationError as error:
                    last_error = error
            if last_error is not None:
                raise last_error
            return not decisive

        return predicate

    return build


def _mapping(loop: Loop, *bodies: Run) -> Run:
    *tests, result = bodies
    return lambda variables: [
        result(inner) for inner, _ in loop(variables) if all(_truth(test(inner)) for test in tests)
    ]


def _mapping_values(loop: Loop, *bodies: Run) -> Run:
    *tests, result = bodies
    return lambda variables: {
        key: result(inner) for inner, key in loop(variables) if all(_truth(test(inner)) for test in tests)
    }


def _mapping_entries(loop: Loop, *bodies: Run) -> Run:
    parts = _mapping(loop, *bodies)

    def run(variables: Scope) -> dict[Any, Any]:
        built: dict[Any, Any] = {}
        for entries in parts(variables):
            if not isinstance(entries, dict):
                raise no_overload()
            variables[BUDGET].spend_length(entries)
            for key, value in entries.items():
                if key in built:
                    raise EvaluationError(f"insert failed: key {key} already exists")
                built[key] = value
        return built

    return run


def _exactly_one(loop: Loop, test: Run) -> Run:
    return lambda variables: sum(_truth(test(inner)) for inner, _ in loop(variables)) == 1


_LOOPS: dict[str, Callable[..., Run]] = {
    "all": _quantifier(decisive=False),
    "exists": _quantifier(decisive=True),
    "exists_one": _exactly_one,
    "existsOne": _exactly_one,
    "map": _mapping,
    "transformList": _mapping,
    "transformMap": _mapping_values,
    "transformMapEntry": _mapping_entries,
    "filter": lambda loop, test: lambda variables: [item for inner, item in loop(variables) if _truth(test(inner))],
}


def _opt_map(items: Run, name: str, body: Run) -> Run:
    flat = _opt_flat_map(items, name, body)

    def run(variables: Scope) -> Any:
        found = flat(variables)
        return found if found is NONE else Optional(there=True, value=found)

    return run


def _opt_flat_map(items: Run, name: str, body: Run) -> Run:
    def run(variables: Scope) -> Any:
        value = items(variables)
        if not isinstance(value, Optional):
            raise no_overload()
        return body({**variables, name: value.value}) if value.there else NONE

    return run


_OPTIONAL = {"optMap": _opt_map, "optFlatMap": _opt_flat_map}
