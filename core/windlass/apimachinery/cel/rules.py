"""Compile and evaluate the `x-kubernetes-validations` rules of a schema. Imported only when a schema has rules."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.cel import Budget, BudgetError, CompileError, EvaluationError, Program, compile_expression
from windlass.apimachinery.cel.types import BOOL, DYN, STRING, Type, type_of_schema
from windlass.apimachinery.cel.values import NONE, Optional
from windlass.apimachinery.field_errors import forbidden, invalid, not_supported, required
from windlass.apimachinery.report import Node, path_of
from windlass.apimachinery.structural.correlation import ABSENT, is_unchanged, old_field, with_old_items
from windlass.apimachinery.structural.structure import Schema, schema_at
from windlass.apimachinery.structural.validation import INT_OR_STRING
from windlass.errors import FieldError

RULES = "x-kubernetes-validations"
OLD = "oldSelf"
REASONS = ("FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired")
_REASONS = {"FieldValueRequired": "Required value", "FieldValueForbidden": "Forbidden",
            "FieldValueDuplicate": "Duplicate value"}  # fmt: skip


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
    rules: tuple[Rule, ...]
    fields: Mapping[str, "Ruled"]
    values: "Ruled | None"
    items: "Ruled | None"

    @property
    def compares(self) -> bool:
        """Whether this node or a descendant has a transition rule."""
        below = (*self.fields.values(), self.values, self.items)
        return any(rule.compares for rule in self.rules) or any(one is not None and one.compares for one in below)


def compile_rules(schema: Schema, *, root: bool = False) -> Ruled | None:
    """Compile all rules of a validated schema, or return None if it has none."""
    known, additional, items = (
        type_of_schema(schema, root=root),
        schema.get("additionalProperties"),
        schema.get("items"),
    )
    rules = tuple(compile_rule(declared, known) for declared in schema.get(RULES) or ())
    below = {name: compile_rules(part) for name, part in (schema.get("properties") or {}).items()}
    fields = {name: found for name, found in below.items() if found is not None}
    inside = compile_rules(additional) if isinstance(additional, Mapping) else None
    each = compile_rules(items) if isinstance(items, Mapping) else None
    return Ruled(schema, rules, fields, inside, each) if rules or fields or inside or each else None


def compile_rule(declared: Mapping[str, Any], known: Type) -> Rule:
    """Compile one rule for values of a type. Raises CompileError."""
    old = DYN if declared.get("optionalOldSelf") else known
    variables = {"self": known, OLD: old}
    message = declared.get("messageExpression")
    return Rule(
        declared,
        compile_expression(declared["rule"], variables, BOOL),
        compile_expression(message, variables, STRING) if message else None,
    )


def validate_rules(schema: Schema, path: str, *, root: bool, comparable: bool) -> Iterator[FieldError]:
    """Return errors for a node's rules that do not compile, or that use `oldSelf` where values cannot be correlated."""
    known = type_of_schema(schema, root=root)
    if not schema.get("type") and not schema.get(INT_OR_STRING):
        yield forbidden(f"{path}.{RULES}", "rules need a schema that has a type")
    for index, declared in enumerate(schema[RULES]):
        place = f"{path}.{RULES}[{index}]"
        if not declared["rule"].strip():
            yield FieldError(f"{place}.rule", "Required value: rule is not specified", "FieldValueRequired")
            continue
        try:
            rule = compile_rule(declared, known)
        except CompileError as error:
            yield invalid(f"{place}.rule", declared, f"compilation failed: {error}")
            continue
        yield from _validate_report(schema, declared, place)
        if rule.compares and not comparable:
            yield invalid(
                f"{place}.rule", declared["rule"], "oldSelf cannot be used on the uncorrelatable portion of the schema"
            )
        if "optionalOldSelf" in declared and not rule.compares:
            yield invalid(f"{place}.optionalOldSelf", rule.optional, "may not be set if oldSelf is not used in rule")


def _validate_report(schema: Schema, declared: Mapping[str, Any], path: str) -> Iterator[FieldError]:
    """Check how a rule reports its failure."""
    message, field_path = declared.get("message") or "", declared.get("fieldPath")
    if message and len(message.strip().splitlines()) != 1:
        yield invalid(f"{path}.message", message, "must be one line of text")
    elif not message and not declared.get("messageExpression") and "\n" in declared["rule"].strip():
        yield required(f"{path}.message", "message must be specified if rule contains line breaks")
    if declared.get("reason", REASONS[0]) not in REASONS:
        yield not_supported(f"{path}.reason", declared["reason"], REASONS)
    if field_path and schema_at(schema, field_path) is None:
        yield invalid(f"{path}.fieldPath", field_path, "fieldPath must be a valid path")


def broken_rules(schema: Schema, value: Any) -> list[FieldError]:
    """Return the errors of one value, such as a default. Rules that do not compile are reported by `validate_rules`."""
    try:
        ruled = compile_rules(schema)
    except CompileError:
        return []
    return evaluate_rules(ruled, value, changes=False) if ruled else []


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
    for rule in ruled.rules:
        if rule.compares is how.changes and (old is not ABSENT or not rule.compares or rule.optional):
            try:
                _apply(ruled, rule, pair, place, found, how.budget)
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


def _apply(
    ruled: Ruled, rule: Rule, pair: tuple[Any, Any], place: Node, found: list[FieldError], budget: Budget
) -> None:
    value, old = pair
    if rule.optional:
        old = NONE if old is ABSENT else Optional(there=True, value=old)
    variables = {"self": value, OLD: old}
    declared, path = rule.declared, path_of(place)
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
