"""Find the type of each part of an expression, and the overloads that each call can use."""

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from windlass.aio.fairness import spend
from windlass_kinds.cel.errors import CompileError
from windlass_kinds.cel.inference import Inference, more_general
from windlass_kinds.cel.library import FUNCTIONS, Overload, Use, overloads_of
from windlass_kinds.cel.library.operators import ORDERED
from windlass_kinds.cel.library.patches import ESCAPE_KEY, is_object_name, patch_type
from windlass_kinds.cel.syntax import RESERVED, Node, parse
from windlass_kinds.cel.types import BOOL, DYN, INT, Type, list_of, map_of, optional_of
from windlass_kinds.cel.values import TYPE_NAMES, static_name

Scope = Mapping[str, Type]
MICROSECONDS_PER_CHARACTER = 5


class Checked(NamedTuple):
    """An expression that has no type errors. `names` are the variables that it uses."""

    source: str
    tree: Node
    types: Mapping[Node, Type]
    overloads: Mapping[Node, Sequence[Overload]]
    names: frozenset[str]

    @property
    def type(self) -> Type:
        """The type of the result."""
        return self.types[self.tree]


def check_types(source: str, variables: Scope, *, can_bind: bool = False, can_patch: bool = False) -> Checked:
    """Parse an expression and check its types. Raises CompileError.

    `can_bind` enables `cel.bind`, and `can_patch` enables `library.patches`.
    """
    spend(len(source) * MICROSECONDS_PER_CHARACTER)
    return _Checker(source, variables, can_bind=can_bind, can_patch=can_patch).whole()


class _Checker:
    """Checks one expression. `scope` holds the variables of the enclosing macros."""

    def __init__(self, source: str, variables: Scope, *, can_bind: bool, can_patch: bool) -> None:
        self._source = source
        self._variables = variables
        self._can_bind = can_bind
        self._can_patch = can_patch
        self._inference = Inference(source)
        self._types: dict[Node, Type] = {}
        self._overloads: dict[Node, list[Overload]] = {}
        self._names: set[str] = set()

    def whole(self) -> Checked:
        tree = parse(self._source)
        self._check(tree, {})
        types = {node: self._inference.resolve(inferred, is_final=True) for node, inferred in self._types.items()}
        return Checked(self._source, tree, types, self._overloads, frozenset(self._names))

    def _check(self, node: Node, scope: Scope) -> Type:
        if node.flaw:
            raise self._error(node, node.flaw)
        check: Callable[[Node, Scope], Type] = getattr(self, f"_{node.kind}")
        found = self._types[node] = self._inference.resolve(check(node, scope))
        return found

    def _error(self, node: Node, problem: str) -> CompileError:
        return CompileError(self._source, node.at, problem)

    def _undeclared(self, node: Node, name: str) -> CompileError:
        return self._error(node, f"undeclared reference to '{name}' (in container '')")

    def _expect(self, node: Node, found: Type, wanted: Type) -> Type:
        """Return `wanted` with its variables resolved. Raises CompileError if `found` does not fit it."""
        if not self._inference.assign([found], [wanted]):
            raise self._error(
                node, f"expected type '{self._inference.resolve(wanted, is_final=True)}' but found '{found}'"
            )
        return self._inference.resolve(wanted, is_final=found.is_dynamic)

    def _content(self, node: Node, optional: Type) -> Type:
        return self._expect(node, optional, optional_of(self._inference.variable())).parameters[0]

    # -- values

    def _literal(self, node: Node, _scope: Scope) -> Type:
        return Type(static_name(type(node.value)))

    def _name(self, node: Node, scope: Scope) -> Type:
        name = node.value
        if name in scope:
            return scope[name]
        if name in self._variables:
            self._names.add(name)
            return self._variables[name]
        if name in TYPE_NAMES:
            return Type("type", (Type(TYPE_NAMES[name]),))
        raise self._undeclared(node, name)

    def _list(self, node: Node, scope: Scope) -> Type:
        return list_of(self._join(node.parts, scope))

    def _map(self, node: Node, scope: Scope) -> Type:
        return map_of(self._join(node.parts[::2], scope), self._join(node.parts[1::2], scope))

    def _construct(self, node: Node, scope: Scope) -> Type:
        constructed = patch_type(node.value) if self._can_patch else None
        if constructed is None:
            raise self._undeclared(node, node.value)
        for name, value in zip(node.parts[::2], node.parts[1::2], strict=True):
            self._expect(value, self._check(value, scope), self._field(name, constructed))
        return constructed

    def _entry(self, node: Node, scope: Scope) -> Type:
        return self._content(node, self._check(node.parts[0], scope))

    def _join(self, nodes: Sequence[Node], scope: Scope) -> Type:
        """Return a type that all of these expressions have."""
        joined, *others = [self._check(node, scope) for node in nodes] or [self._inference.variable()]
        for other in others:
            joined = more_general(joined, other) if self._inference.assign([joined], [other]) else DYN
        return joined

    # -- fields

    def _select(self, node: Node, scope: Scope) -> Type:
        operand = self._check(node.parts[0], scope)
        is_optional = operand.name == "optional_type"
        found = self._field(node, operand.parameters[0] if is_optional else operand)
        return optional_of(found) if is_optional or node.kind == "optional_select" else found

    _optional_select = _select

    def _has(self, node: Node, scope: Scope) -> Type:
        self._select(node, scope)
        return BOOL

    def _field(self, node: Node, operand: Type) -> Type:
        if is_object_name(operand.name):
            return DYN
        if operand.fields is not None:
            found = operand.fields.get(f"__{node.value}__" if node.value in RESERVED else node.value)
            found = found or operand.fields.get(node.value)
            if found is None:
                raise self._error(node, f"undefined field '{node.value}'")
            return found
        if operand.name == "map":
            return operand.parameters[1]
        if not operand.is_dynamic and not operand.is_variable:
            raise self._error(node, f"type '{operand}' does not support field selection")
        self._inference.assign([DYN], [operand])
        return DYN

    # -- calls

    def _call(self, node: Node, scope: Scope) -> Type:
        arguments = [self._check(part, scope) for part in node.parts]
        if node.value in ("_&&_", "_||_"):
            for part, argument in zip(node.parts, arguments, strict=True):
                self._expect(part, argument, BOOL)
            return BOOL
        if node.value not in FUNCTIONS or (node.value == ESCAPE_KEY and not self._can_patch):
            raise self._undeclared(node, node.value)
        results = []
        matching = []
        for overload in overloads_of(node.value, len(arguments), is_method=node.kind == "method"):
            signature: Sequence[Type] = (*overload.parameters, overload.result)
            signature = self._inference.instantiate(signature) if overload.is_generic else signature
            if overload.use is Use.ALWAYS and self._inference.assign(arguments, signature):
                matching.append(overload)
                results.append(self._inference.resolve(signature[-1]))
        if not matching:
            raise self._error(
                node, f"found no matching overload for '{node.value}' applied to '{_shown(node, arguments)}'"
            )
        self._overloads[node] = matching
        return results[0] if results.count(results[0]) == len(results) else DYN

    _method = _call

    # -- macros

    def _bind(self, node: Node, scope: Scope) -> Type:
        if not self._can_bind:
            raise self._undeclared(node, "cel")
        value, body = node.parts
        return self._check(body, {**scope, node.variables[0]: self._check(value, scope)})

    def _loop(self, node: Node, scope: Scope) -> Type:
        target, *filters, body = node.parts
        items = self._check(target, scope)
        types = (self._content(target, items),) if node.value.startswith("opt") else self._loop_variables(node, items)
        scope = {**scope, **dict(zip(node.variables, types, strict=True))}
        for test in filters:
            self._expect(test, self._check(test, scope), BOOL)
        result = self._check(body, scope)
        match node.value:
            case "map" | "transformList":
                return list_of(result)
            case "transformMap":
                return map_of(types[0], result)
            case "transformMapEntry":
                return self._expect(body, result, map_of(self._inference.variable(), self._inference.variable()))
            case "sortBy":
                if result.name not in (*ORDERED, "null") and not (result.is_dynamic or result.is_variable):
                    raise self._error(body, f"cannot sort by a key of type '{result}'")
                return self._expect(target, items, list_of(types[0]))
            case "optMap":
                return optional_of(result)
            case "optFlatMap":
                return result if result.is_dynamic else optional_of(self._content(body, result))
        self._expect(body, result, BOOL)
        return list_of(types[0]) if node.value == "filter" else BOOL

    def _loop_variables(self, node: Node, items: Type) -> tuple[Type, ...]:
        count = len(node.variables)
        if items.name == "list":
            return (INT, *items.parameters)[-count:]
        if items.name == "map":
            return items.parameters[:count]
        if items != DYN and not items.is_variable:
            problem = f"expression of type '{items}' cannot be range of a comprehension (must be list, map, or dynamic)"
            raise self._error(node.parts[0], problem)
        self._inference.assign([DYN], [items])
        return (DYN,) * count


def _shown(call: Node, arguments: Sequence[Type]) -> str:
    names = [str(argument) for argument in arguments]
    target = f"{names.pop(0)}." if call.kind == "method" else ""
    return f"{target}({', '.join(names)})"
