"""Check a new expression: its types, and then the constants in it that would fail whenever it runs."""

from collections.abc import Mapping, Sequence
from typing import Any

from windlass_kinds.cel.budget import Budget, BudgetError
from windlass_kinds.cel.checker import Checked, check_types
from windlass_kinds.cel.errors import CompileError, EvaluationError
from windlass_kinds.cel.library import Dispatch
from windlass_kinds.cel.library.formatting import check_argument, clauses
from windlass_kinds.cel.library.regex import SEARCHES, check_pattern
from windlass_kinds.cel.syntax import Node
from windlass_kinds.cel.types import Type

_CONVERSIONS = frozenset({"bool", "bytes", "double", "duration", "dyn", "int", "string", "timestamp", "type", "uint"})
_VARYING: Any = object()
"""Stands for a value that is not constant."""


def check_expression(
    source: str, variables: Mapping[str, Type], *, can_bind: bool = False, can_patch: bool = False
) -> Checked:
    """Check an expression as Kubernetes does before storing it. `can_bind` enables `cel.bind`. Raises CompileError."""
    try:
        checked = check_types(source, variables, can_bind=can_bind, can_patch=can_patch)
        _fold(checked, checked.tree, Budget(), may_mix=False)
    except RecursionError:
        raise CompileError(source, 0, "the expression is nested too deeply") from None
    return checked


def _fold(checked: Checked, node: Node, budget: Budget, *, may_mix: bool) -> Any:
    """Check a node and return its value, if it is constant.

    `may_mix`: a list or map may have values of several types.
    """
    if node.kind == "literal":
        return node.value
    is_format = (node.kind, node.value) == ("method", "format")
    values = [_fold(checked, part, budget, may_mix=may_mix or is_format) for part in node.parts]
    is_constant = all(value is not _VARYING for value in values)
    try:
        if node.kind in ("list", "map"):
            step = 1 if node.kind == "list" else 2
            for start in () if may_mix else range(step):
                _check_same_type(checked, node.parts[start::step])
            return values if is_constant and node.kind == "list" else _VARYING
        if node.kind == "call" and node.value in _CONVERSIONS and is_constant:
            return Dispatch(node.value, checked.overloads[node])[(type(values[0]),)](values[0])
        if node in checked.overloads and node.value in SEARCHES and type(values[1]) is str:
            check_pattern(budget, values[1])
        if is_format and node.parts[0].kind == "literal" and node.parts[1].kind == "list":
            _check_format(checked, values[0], node.parts[1].parts)
    except EvaluationError as error:
        raise CompileError(checked.source, node.at, f"invalid {node.value} argument: {error}") from None
    except BudgetError:
        problem = "the regular expressions exceed the cost limit; use smaller repetition counts"
        raise CompileError(checked.source, node.at, problem) from None
    return _VARYING


def _check_same_type(checked: Checked, nodes: Sequence[Node]) -> None:
    for node in nodes[1:]:
        wanted = checked.types[nodes[0]]
        found = checked.types[node]
        if found != wanted:
            raise CompileError(checked.source, node.at, f"expected type '{wanted}' but found '{found}'")


def _check_format(checked: Checked, text: str, arguments: Sequence[Node]) -> None:
    verbs = [clause.verb for clause in clauses(text) if clause.verb]
    if len(verbs) != len(arguments):
        raise EvaluationError(f"the format has {len(verbs)} clauses, but the list has {len(arguments)} values")
    for verb, argument in zip(verbs, arguments, strict=True):
        _check_formatted(checked, verb, argument)


def _check_formatted(checked: Checked, verb: str, node: Node) -> None:
    if not checked.types[node].is_dynamic:
        check_argument(verb, checked.types[node].name)
    for part in node.parts if node.kind in ("list", "map") else ():
        _check_formatted(checked, verb, part)
