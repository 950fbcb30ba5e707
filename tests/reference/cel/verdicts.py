"""Windlass's verdicts, in the form in which those of the reference are recorded."""

from typing import NamedTuple

from tests.reference.cel.cases import SAMPLE
from tests.reference.cel.documents import SHOW, batches, carrier, first_problem, verdicts_of
from windlass_kinds.admissionregistration.v1.policy import PolicyStrategy
from windlass_kinds.admissionregistration.v1.webhook import WebhookStrategy
from windlass_kinds.apiextensions.v1.structural import validate_schema
from windlass_kinds.cel import Budget, CompileError, EvaluationError, check_expression, compile_expression
from windlass_kinds.cel.cost import estimate_cost
from windlass_kinds.cel.devices import validate_device_selector
from windlass_kinds.cel.rule_validation import MAX_COST
from windlass_kinds.cel.schemas import type_of_schema

SELF = type_of_schema(SAMPLE["schema"])
VALUE = SELF.read(SAMPLE["value"])
SHOWN = compile_expression(SHOW.format("value"), {})


class Difference(NamedTuple):
    place: str
    expression: str
    wanted: str
    found: str


def verdicts(place, expressions):
    """Return the verdict of each expression."""
    if place == "value":
        return {one: _value(one) for one in expressions}
    found = {}
    for batch in batches(place, expressions):
        document, key = carrier(place, batch)
        errors = [(error.field, error.message) for error in _validate(document)]
        found.update(zip(batch, verdicts_of(errors, key, len(batch)), strict=True))
    return found


def _validate(document):
    match document["kind"]:
        case "CustomResourceDefinition":
            return validate_schema(document["spec"]["versions"][0]["schema"]["openAPIV3Schema"], "")
        case "ValidatingAdmissionPolicy":
            return PolicyStrategy().validate(document)
        case "ValidatingWebhookConfiguration":
            return WebhookStrategy().validate(document)
    selectors = enumerate(document["spec"]["selectors"])
    return [
        error
        for index, one in selectors
        for error in validate_device_selector(one["cel"]["expression"], f"selectors[{index}]")
    ]


def _value(expression):
    try:
        if estimate_cost(check_expression(expression, {"self": SELF}), SELF) > MAX_COST:
            return "exceeds more than 100x"
        value = compile_expression(expression, {"self": SELF}).run({"self": VALUE}, Budget())
    except CompileError as error:
        return f"rejected # {first_problem(str(error))}"
    except EvaluationError as error:
        return f"error # {error}"
    try:
        return SHOWN.run({"value": value}, Budget())
    except EvaluationError:
        return "unprintable"


def without_remark(verdict):
    return verdict.partition(" # ")[0]


def differences(recorded):
    """Return where Windlass differs from the recorded verdicts of one file."""
    return [
        Difference(place, expression, wanted[expression], found)
        for place, wanted in recorded.items()
        for expression, found in verdicts(place, list(wanted)).items()
        if without_remark(found) != without_remark(wanted[expression])
    ]
