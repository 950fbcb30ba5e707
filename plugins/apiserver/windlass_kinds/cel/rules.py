"""Compile and evaluate the `x-kubernetes-validations` rules of a schema. Imported only when a schema has rules."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.report import Node, path_of
from windlass.apimachinery.structural.correlation import ABSENT, is_unchanged, old_field, with_old_items
from windlass.apimachinery.structural.structure import Schema
from windlass.errors import FieldError
from windlass_kinds.cel import Budget, BudgetError, EvaluationError, Program, compile_expression
from windlass_kinds.cel.schemas import children, type_of_schema
from windlass_kinds.cel.types import DYN, Type, optional_of
from windlass_kinds.cel.values import NONE, Optional

RULES = "x-kubernetes-validations"
OLD = "oldSelf"
_REASONS = {
    "FieldValueRequired": "Required value",
    "FieldValueForbidden": "Forbidden",
    "FieldValueDuplicate": "Duplicate value",
}


@dataclass(frozen=True, slots=True)
class Rule:
    """A compiled validation rule."""

    declared: Mapping[str, Any]
    program: Program
    message: Program | None

    @property
    def compares(self) -> bool:
        """Whether this is a transition rule, which uses `oldSelf`."""
        return OLD in self.program.names

    @property
    def optional(self) -> bool:
        """Whether the rule is also evaluated without an old value."""
        return bool(self.declared.get("optionalOldSelf"))


@dataclass(frozen=True, slots=True)
class Ruled:
    """A schema node with its rules, and its children that have rules."""

    schema: Schema
    type: Type
    rules: tuple[Rule, ...]
    fields: Mapping[str, Ruled]
    values: Ruled | None
    items: Ruled | None

    @property
    def compares(self) -> bool:
        """Whether this node or a descendant has a transition rule."""
        below = (*self.fields.values(), self.values, self.items)
        return any(rule.compares for rule in self.rules) or any(child is not None and child.compares for child in below)


def variables_of(declared: Mapping[str, Any], known: Type) -> dict[str, Type]:
    """Return the variables of a rule for values of a type."""
    return {"self": known, OLD: optional_of(known) if declared.get("optionalOldSelf") else known}


def compile_rules(schema: Schema, *, root: bool = False) -> Ruled | None:
    """Compile all rules of a stored schema, or return None if it has none."""
    return _compile_node(schema, type_of_schema(schema, root=root))


def _compile_node(schema: Schema, known: Type | None) -> Ruled | None:
    rules = tuple(_compile_rule(declared, known or DYN) for declared in schema.get(RULES) or ())
    below = {}
    for keyword, name, child, child_type in children(schema, known):
        ruled = _compile_node(child, child_type)
        if ruled is not None:
            below[keyword, name] = ruled
    if not rules and not below:
        return None
    fields = {name: ruled for (keyword, name), ruled in below.items() if keyword == "properties"}
    return Ruled(schema, known or DYN, rules, fields, below.get(("additionalProperties", "")), below.get(("items", "")))


def _compile_rule(declared: Mapping[str, Any], known: Type) -> Rule:
    variables = variables_of(declared, known)
    message = declared.get("messageExpression")
    program = compile_expression(declared["rule"], variables)
    return Rule(declared, program, compile_expression(message, variables) if message else None)


def broken_rules(schema: Schema, default: Any) -> list[FieldError]:
    """Return the violations of a default, as a new value and as an unchanged one."""
    ruled = compile_rules(schema)
    if ruled is None:
        return []
    found = evaluate_rules(ruled, default, changes=False) + evaluate_rules(ruled, default, default, changes=True)
    return found or evaluate_rules(ruled, default, changes=True)


def evaluate_rules(ruled: Ruled, value: Any, old: Any = ABSENT, *, changes: bool) -> list[FieldError]:
    """Return the violations of either the transition rules or the other rules. All share one cost budget.

    The other rules are skipped for values that are unchanged from `old`.
    """
    found: list[FieldError] = []
    with suppress(BudgetError):  # already added to `found`
        _evaluate(ruled, (value, old), None, found, _Pass(Budget(), changes))
    return found


@dataclass(frozen=True, slots=True)
class _Pass:
    budget: Budget
    changes: bool


def _type_of(ruled: Ruled) -> str:
    return ruled.schema.get("type") or ""


def _evaluate(ruled: Ruled, pair: tuple[Any, Any], place: Node, found: list[FieldError], how: _Pass) -> None:
    value, old = pair
    if not how.changes and is_unchanged(value, old):
        return
    converted = None
    for rule in ruled.rules:
        if rule.compares is how.changes and (old is not ABSENT or not rule.compares or rule.optional):
            converted = converted or _read(ruled.type, value, old)
            try:
                _apply(ruled, rule, converted, place, found, how.budget)
            except BudgetError as error:
                text = f"'{error}': no further validation rules will be run due to call cost exceeds limit for rule"
                found.append(invalid(path_of(place), _type_of(ruled), f"{text}: {rule.declared['rule'].strip()}"))
                raise
    if isinstance(value, dict):
        for key, item in value.items():
            below = ruled.fields.get(key) or ruled.values
            if below is not None and item is not None:
                _evaluate(below, (item, old_field(old, key)), (place, key), found, how)
    elif isinstance(value, list) and ruled.items is not None:
        for index, both in enumerate(with_old_items(ruled.schema, value, old)):
            _evaluate(ruled.items, both, (place, index), found, how)


def _read(known: Type, value: Any, old: Any) -> tuple[Any, Any]:
    """Convert a new and an old value from JSON."""
    if known.read is None:
        return value, old
    return known.read(value), old if old is ABSENT else known.read(old)


def _apply(
    ruled: Ruled, rule: Rule, pair: tuple[Any, Any], place: Node, found: list[FieldError], budget: Budget
) -> None:
    value, old = pair
    if rule.optional:
        old = NONE if old is ABSENT else Optional(old)
    variables = {"self": value, OLD: old}
    declared = rule.declared
    path = path_of(place)
    text = declared.get("message") or f"failed rule: {declared['rule'].strip()}"
    try:
        if rule.program.run(variables, budget) is True:
            return
    except EvaluationError as error:
        found.append(
            invalid(path, _type_of(ruled), f"{error} evaluating rule: {declared.get('message') or declared['rule']}")
        )
        return
    if rule.message is not None:
        text = _message(rule.message, variables, budget) or text
    at = (path + (declared.get("fieldPath") or "")).removeprefix(".")
    found.append(_violation(at, _type_of(ruled), text, declared.get("reason") or "FieldValueInvalid"))


def _message(program: Program, variables: Mapping[str, Any], budget: Budget) -> str:
    """Return the message that an expression evaluates to, or '' if it yields none."""
    try:
        message_text = program.run(variables, budget)
    except EvaluationError:
        return ""
    return message_text.strip() if isinstance(message_text, str) and "\n" not in message_text.strip() else ""


def _violation(path: str, kind: str, message: str, reason: str) -> FieldError:
    if reason == "FieldValueInvalid":
        return invalid(path, kind, message)
    text = f'{_REASONS[reason]}: "{kind}"' if reason == "FieldValueDuplicate" else f"{_REASONS[reason]}: {message}"
    return FieldError(path, text, reason)
