"""Check the `x-kubernetes-validations` rules of a new schema: their types, their costs and how they report failures."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any, NamedTuple

from windlass.apimachinery.field_errors import forbidden, invalid, not_supported, required
from windlass.apimachinery.structural.structure import Schema, schema_at
from windlass.errors import FieldError
from windlass_kinds.cel import CompileError, check_expression
from windlass_kinds.cel.cost import estimate_cost
from windlass_kinds.cel.rules import OLD, RULES, variables_of
from windlass_kinds.cel.schemas import MAX_REQUEST_BYTES, children, type_of_schema
from windlass_kinds.cel.types import BOOL, STRING, Type

REASONS = ("FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired")

# Kubernetes' limits for one expression, and for all expressions of a schema.
MAX_COST = 10_000_000
MAX_TOTAL_COST = 100_000_000

_EXPRESSIONS = {
    "rule": (BOOL, "compilation failed", "cel expression must evaluate to a bool"),
    "messageExpression": (
        STRING,
        "messageExpression compilation failed",
        "messageExpression must evaluate to a string",
    ),
}
_MAX_CONTRIBUTORS = 4
_ADVICE = (
    "try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, "
    "and strings are declared"
)


class _Place(NamedTuple):
    """A node of the schema."""

    schema: Schema
    path: str
    type: Type | None
    most: int | None = 1
    """How many values an object can have here. None if the schema does not limit them."""
    uncorrelatable: str = ""
    """The path of the list whose items have no old value."""


class _Cost(NamedTuple):
    amount: int
    path: str
    key: str
    expression: str


def validate_rules(schema: Schema, path: str, excused: Collection[str] = ()) -> list[FieldError]:
    """Check all rules of a structural schema. The cost of the `excused` expressions is not limited."""
    costs: list[_Cost] = []
    found = list(_validate_node(_Place(schema, path, type_of_schema(schema, root=True)), costs))
    return [*found, *_validate_costs([cost for cost in costs if cost.expression not in excused], path)]


def costly_expressions(schema: Schema) -> set[str]:
    """Return the expressions that keep a stored schema from meeting the cost limits."""
    costs: list[_Cost] = []
    list(_validate_node(_Place(schema, "", type_of_schema(schema, root=True)), costs))
    is_total_exceeded = sum(cost.amount for cost in costs if cost.amount <= MAX_COST) > MAX_TOTAL_COST
    return {cost.expression for cost in costs if is_total_exceeded or cost.amount > MAX_COST}


def _validate_node(place: _Place, costs: list[_Cost]) -> Iterator[FieldError]:
    """Check the rules of a node and of its descendants, and add their costs."""
    schema = place.schema
    if schema.get(RULES) and place.type is None:
        yield forbidden(f"{place.path}.{RULES}", "rules need a schema that has a type, also for its items or values")
    elif place.type is not None:
        for index, declared in enumerate(schema.get(RULES) or ()):
            path = f"{place.path}.{RULES}[{index}]"
            found = list(_validate_fields(schema, declared, path))
            yield from found or _validate_rule(place, place.type, declared, path, costs)
    each = _most_children(schema)
    most = None if each is None or place.most is None else place.most * max(0, each)
    for keyword, name, child, known in children(schema, place.type):
        path = f"{place.path}.properties[{name}]" if keyword == "properties" else f"{place.path}.{keyword}"
        has_no_keys = keyword == "items" and schema.get("x-kubernetes-list-type") != "map"
        uncorrelatable = place.uncorrelatable or (place.path if has_no_keys else "")
        yield from _validate_node(_Place(child, path, known, most, uncorrelatable), costs)


def _most_children(schema: Schema) -> int | None:
    """Return how many values of one child a value can have."""
    if schema.get("type") == "array":
        return schema.get("maxItems")
    return schema.get("maxProperties") if "additionalProperties" in schema else 1


def _validate_fields(schema: Schema, declared: Mapping[str, Any], path: str) -> Iterator[FieldError]:
    """Check what needs no compiler."""
    rule = declared["rule"].strip()
    message = declared.get("message") or ""
    field_path = declared.get("fieldPath")
    if not rule:
        yield required(f"{path}.rule", "rule is not specified")
    elif message and len(message.strip().splitlines()) != 1:
        yield invalid(f"{path}.message", message, "must be one line of text")
    elif not message and "\n" in rule:
        yield required(f"{path}.message", "message must be specified if rule contains line breaks")
    if (declared.get("messageExpression") or "").isspace():
        yield required(f"{path}.messageExpression", "messageExpression must be non-empty if specified")
    if declared.get("reason", REASONS[0]) not in REASONS:
        yield not_supported(f"{path}.reason", declared["reason"], REASONS)
    if field_path and schema_at(schema, field_path) is None:
        yield invalid(f"{path}.fieldPath", field_path, "fieldPath must be a valid path")


def _validate_rule(
    place: _Place, known: Type, declared: Mapping[str, Any], path: str, costs: list[_Cost]
) -> Iterator[FieldError]:
    count = MAX_REQUEST_BYTES // (known.min_bytes + 1) if place.most is None else place.most
    for key, (result, not_compiled, wrong_result) in _EXPRESSIONS.items():
        text = declared.get(key)
        if not text:
            continue
        try:
            checked = check_expression(text, variables_of(declared, known))
            # Kubernetes counts a message only once, although it is built for every value that breaks the rule.
            cost = estimate_cost(checked, known) * (count if key == "rule" else 1)
        except CompileError as error:
            yield invalid(f"{path}.{key}", text, f"{not_compiled}: {error}")
            return
        if checked.type != result:
            yield invalid(f"{path}.{key}", text, wrong_result)
            return
        costs.append(_Cost(cost, f"{path}.{key}", key, text))
        if key == "rule":
            yield from _validate_old_self(place, declared, path, is_used=OLD in checked.names)


def _validate_old_self(place: _Place, declared: Mapping[str, Any], path: str, *, is_used: bool) -> Iterator[FieldError]:
    if is_used and place.uncorrelatable:
        problem = f"oldSelf cannot be used on the uncorrelatable portion of the schema within {place.uncorrelatable}"
        yield invalid(f"{path}.rule", declared["rule"], problem)
    if not is_used and "optionalOldSelf" in declared:
        yield invalid(
            f"{path}.optionalOldSelf", declared["optionalOldSelf"], "may not be set if oldSelf is not used in rule"
        )


def _validate_costs(costs: list[_Cost], path: str) -> Iterator[FieldError]:
    for cost in costs:
        if cost.amount > MAX_COST:
            yield forbidden(cost.path, _excess(f"estimated {cost.key} cost", cost.amount, MAX_COST))
    total = sum(cost.amount for cost in costs)
    if total > MAX_TOTAL_COST:
        for cost in sorted(costs, reverse=True)[:_MAX_CONTRIBUTORS]:
            if cost.amount >= MAX_TOTAL_COST // 100:
                yield forbidden(
                    cost.path,
                    "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema",
                )
        yield forbidden(
            path, _excess(f"{RULES} estimated rule cost total for entire OpenAPIv3 schema", total, MAX_TOTAL_COST)
        )


def _excess(subject: str, cost: int, limit: int) -> str:
    decimals = 6 if cost < 1.5 * limit else 1
    factor = "more than 100" if cost > 100 * limit else f"{cost / limit:.{decimals}f}"
    return f"{subject} exceeds budget by factor of {factor}x ({_ADVICE})"
