"""Estimate the highest cost of an expression from the size limits of a schema.

The estimate decides which CRDs are accepted, so it has to equal that of Kubernetes, including its oversights: a higher
one would reject a CRD that Kubernetes accepts. The unit is roughly one operation on a number.
"""

from collections.abc import Callable, Mapping

from windlass_kinds.cel.call_costs import (
    UNKNOWN,
    Entries,
    Estimate,
    Operand,
    estimate_call,
    estimate_sorting,
    merged_entries,
)
from windlass_kinds.cel.checker import Checked
from windlass_kinds.cel.errors import CompileError
from windlass_kinds.cel.syntax import Node
from windlass_kinds.cel.types import Type

Scope = Mapping[str, Estimate]
_NEW_LIST = 10
_NEW_MAP = 30
_SCALARS = frozenset({"bool", "int", "uint", "double", "duration", "timestamp"})
_NOWHERE = Type("nowhere")
"""The place of a value that is not in the schema."""
_APPEND = 2 + _NEW_LIST
_LOOP_COSTS = {
    "all": (1, 3),
    "exists": (1, 4),
    "exists_one": (2, 2),
    "existsOne": (2, 2),
    "map": (1 + _NEW_LIST, _APPEND),
    "transformList": (1 + _NEW_LIST, _APPEND),
    "filter": (1 + _NEW_LIST, _APPEND + 1),
    "sortBy": (2 * _NEW_LIST + 3, _APPEND),
    "transformMap": (1 + _NEW_MAP, 3),
    "transformMapEntry": (1 + _NEW_MAP, 2),
}
"""What a macro costs once and for each item, apart from its arguments."""


def estimate_cost(checked: Checked, root: Type, *, is_rule: bool = True) -> int:
    """Return the highest cost of an expression whose variables are of the type `root`. Raises CompileError.

    In a rule of a CRD, Kubernetes sizes a type's name, and any part of a computed value, as if it were `self`.
    """
    try:
        return min(UNKNOWN, _Estimator(checked, root, root if is_rule else _NOWHERE).estimate(checked.tree, {}).cost)
    except RecursionError:
        raise CompileError(checked.source, 0, "the expression is nested too deeply") from None


def _is_scalar(value_type: Type) -> bool:
    return _is_scalar(value_type.parameters[0]) if value_type.name == "optional_type" else value_type.name in _SCALARS


class _Estimator:
    def __init__(self, checked: Checked, root: Type, computed: Type) -> None:
        self._checked = checked
        self._root = root
        self._computed = computed

    def estimate(self, node: Node, scope: Scope) -> Estimate:
        estimate: Callable[[Node, Scope], Estimate] = getattr(self, f"_{node.kind}")
        found = estimate(node, scope)
        return (
            found if found.size is not None else found._replace(size=self._size(found.place, self._checked.types[node]))
        )

    def _size(self, place: Type | None, known: Type) -> int | None:
        if place is not None and place is not _NOWHERE:
            return place.max_size
        return 1 if _is_scalar(known) else None

    def _below(self, place: Type | None, step: str) -> Type:
        """Return the place of a field, or of the `@keys`, `@items` or `@indices` of a collection."""
        if place is None:
            return self._computed
        if place.parameters and (step == "@items" or (step, place.name) == ("@keys", "map")):
            return place.parameters[0 if step == "@keys" else -1]
        if place.name == "map" and place.parameters[1].name == "any":  # only a device's attributes are found by name
            return place.parameters[1]
        return (place.fields or {}).get(step, _NOWHERE)

    def _literal(self, node: Node, _scope: Scope) -> Estimate:
        return Estimate(0, len(node.value) if isinstance(node.value, str | bytes) else 1)

    def _name(self, node: Node, scope: Scope) -> Estimate:
        variable = scope.get(
            node.value, Estimate(0, place=self._root if node.value in self._checked.names else self._computed)
        )
        size = self._size(variable.place, self._checked.types[node])
        return variable._replace(cost=1, size=variable.size if size is None else size)

    def _select(self, node: Node, scope: Scope) -> Estimate:
        operand = self.estimate(node.parts[0], scope)
        known = self._checked.types[node.parts[0]]
        has_fields = known.name == "map" or known.fields is not None
        return Estimate(operand.cost + has_fields, place=self._below(operand.place, node.value))

    def _optional_select(self, node: Node, scope: Scope) -> Estimate:
        return Estimate(self.estimate(node.parts[0], scope).cost + 1)

    def _has(self, node: Node, scope: Scope) -> Estimate:
        return Estimate(self.estimate(node.parts[0], scope).cost)

    def _entry(self, node: Node, scope: Scope) -> Estimate:
        return self.estimate(node.parts[0], scope)

    def _list(self, node: Node, scope: Scope) -> Estimate:
        items = [self.estimate(part, scope) for part in node.parts]
        entries = Entries("list", 1, max((item.max_size for item in items), default=0))
        return Estimate(_NEW_LIST + sum(item.cost for item in items), len(items), entries)

    def _map(self, node: Node, scope: Scope) -> Estimate:
        parts = [self.estimate(part, scope) for part in node.parts]
        keys, values = (max((part.max_size for part in parts[start::2]), default=0) for start in (0, 1))
        return Estimate(_NEW_MAP + sum(part.cost for part in parts), len(parts) // 2, Entries("map", keys, values))

    def _call(self, node: Node, scope: Scope) -> Estimate:
        parts = [self.estimate(part, scope) for part in node.parts]
        cost = sum(part.cost for part in parts)
        match node.value:
            case "_&&_" | "_||_":
                return Estimate(cost)
            case "dyn":
                return parts[0]._replace(cost=cost + 1, place=None)
            case "_?_:_":
                test, yes, no = parts
                return Estimate(
                    test.cost + max(yes.cost, no.cost), max(yes.max_size, no.max_size), merged_entries(yes, no)
                )
            case "_[_]" if self._checked.types[node.parts[0]].name != "optional_type":
                items = parts[0]
                return Estimate(
                    cost + 1, items.entries and items.entries.value_size, place=self._below(items.place, "@items")
                )
        operands = [self._operand(part, found) for part, found in zip(node.parts, parts, strict=True)]
        found = estimate_call(self._checked.overloads[node], operands)
        return found._replace(cost=cost + found.cost)

    _method = _call

    def _operand(self, node: Node, found: Estimate) -> Operand:
        known = self._checked.types[node]
        item_size = UNKNOWN
        if known.parameters and found.place is not None:
            items = self._below(found.place, "@items")
            if items is not _NOWHERE:
                item_size = items.max_size
        return Operand(found, known, node.value if node.kind == "literal" else None, item_size)

    def _bind(self, node: Node, scope: Scope) -> Estimate:
        value = self.estimate(node.parts[0], scope)
        body = self.estimate(node.parts[1], {**scope, node.variables[0]: value})
        return body._replace(cost=_NEW_LIST + value.cost + body.cost, place=None)

    def _loop(self, node: Node, scope: Scope) -> Estimate:
        items = self.estimate(node.parts[0], scope)
        if node.value in ("optMap", "optFlatMap"):
            return self._optional_map(node, items, scope)
        variables = self._loop_variables(node, items)
        inner = {**scope, **dict(zip(node.variables, variables, strict=True))}
        bodies = [self.estimate(part, inner) for part in node.parts[1:]]
        once, each = _LOOP_COSTS[node.value]
        cost = items.cost + once + items.max_size * (each + sum(body.cost for body in bodies))
        if node.value == "sortBy":
            sorting = estimate_sorting(items.max_size, self._checked.types[node.parts[1]])
            return Estimate(cost + sorting.cost, sorting.size)
        result = self._checked.types[node]
        if result.name != "list":
            return Estimate(cost, items.max_size if result.name == "map" else 1)
        size = bodies[-1].size
        if node.value == "filter":
            size = self._size(variables[0].place, result.parameters[0])
            size = variables[0].size if size is None else size
        return Estimate(cost, items.max_size, Entries("list", 1, UNKNOWN if size is None else size))

    def _loop_variables(self, node: Node, items: Estimate) -> list[Estimate]:
        entries = items.entries
        is_list = (entries.kind if entries else self._checked.types[node.parts[0]].name) == "list"
        key = Estimate(
            0, entries and entries.key_size, place=self._below(items.place, "@indices" if is_list else "@keys")
        )
        value = Estimate(0, entries and entries.value_size, place=self._below(items.place, "@items"))
        if len(node.variables) == 2:
            return [key, value]
        return [value if is_list else key]

    def _optional_map(self, node: Node, target: Estimate, scope: Scope) -> Estimate:
        """Estimate `target.hasValue() ? optional.of(cel.bind(x, target.value(), body)) : optional.none()`."""
        body = self.estimate(node.parts[1], {**scope, node.variables[0]: Estimate(0)})
        return Estimate(2 * (target.cost + 1) + _NEW_LIST + body.cost + (node.value == "optMap"))
