"""ValidatingAdmissionPolicies and their bindings."""

from collections.abc import Iterator
from datetime import datetime
from typing import TYPE_CHECKING, Any

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import duplicates, invalid, invalid_each, not_supported, required
from windlass.apimachinery.names import validate_dns1035_label
from windlass.apimachinery.schema import Int, ListOf, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.selectors import describe_label_selector
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, Condition, LabelSelector
from windlass.apis.meta.validation import validate_status_conditions
from windlass.apis.resources import VALIDATINGADMISSIONPOLICIES, VALIDATINGADMISSIONPOLICYBINDINGS
from windlass.errors import FieldError
from windlass_kinds.admissionregistration.v1.matching import (
    FAILURE_POLICIES,
    MatchCondition,
    MatchResources,
    environment_of,
    validate_conditions,
    validate_match,
)

if TYPE_CHECKING:
    from windlass_kinds.cel.admission import Environment

REASONS = ("Forbidden", "Invalid", "RequestEntityTooLarge")
MAX_ANNOTATIONS = 20
MAX_ANNOTATION_EXPRESSION_BYTES = 5 * 1024
ACTIONS = ("Audit", "Deny", "Warn")
CONDITION_VARIABLES = ("object", "oldObject", "request", "namespaceObject", "authorizer")


class AuditAnnotation(ObjectSchema):
    """An annotation for the audit log."""

    key = Str("Key of the annotation.", required=True)
    value_expression = Str(
        "CEL expression that computes the value.",
        required=True,
        checks=(checks.max_bytes(MAX_ANNOTATION_EXPRESSION_BYTES),),
    )


class ExpressionWarning(ObjectSchema):
    """A type-checking warning about an expression."""

    field_ref = Str("Path of the expression.", required=True)
    warning = Str("Text of the warning.", required=True)


class ParamKind(ObjectSchema):
    """The kind of a policy's parameter objects."""

    openapi_map_type = "atomic"

    api_version = Str("Group and version of the kind.")
    kind = Str("Name of the kind.")


class ParamRef(ObjectSchema):
    """Selects the parameter objects for a policy."""

    openapi_map_type = "atomic"

    name = Str("Name of the object.", checks=(checks.path_segment,))
    namespace = Str("Namespace of the parameter objects. Defaults to the namespace of the request.")
    parameter_not_found_action = Str(
        "What to do if no parameter object is found: Allow or Deny the request.", enum=("Allow", "Deny")
    )
    selector = Nested("Selects the objects by their labels.", LabelSelector)


class TypeChecking(ObjectSchema):
    """The results of type-checking a policy's expressions."""

    expression_warnings = ListOf("Warnings, with one entry for each affected expression.", ExpressionWarning)


class Validation(ObjectSchema):
    """A CEL rule that requests must satisfy."""

    expression = Str("CEL expression that must be true for the request to pass.", required=True)
    message = Str("Error message for a failed validation.")
    message_expression = Str("CEL expression that computes the error message. It takes precedence over `message`.")
    reason = Str("Machine-readable reason for a denial, such as Invalid or Forbidden. It determines the HTTP status.")


class Variable(ObjectSchema):
    """A named CEL expression that other expressions can use."""

    openapi_map_type = "atomic"

    expression = Str("CEL expression that computes the value.", required=True)
    name = Str("Name of the variable. Other expressions use it as `variables.NAME`.", required=True)


class ValidatingAdmissionPolicySpec(ObjectSchema):
    """The rules of a policy, and the requests that they apply to."""

    audit_annotations = ListOf("Annotations for the audit log.", AuditAnnotation, max_items=MAX_ANNOTATIONS)
    failure_policy = Str(
        "What to do if an expression raises an error: Fail the request, or Ignore the error.",
        default="Fail",
        enum=FAILURE_POLICIES,
    )
    match_conditions = MergedList(
        "CEL expressions that must all be true for the policy to apply.", MatchCondition, "name"
    )
    match_constraints = Nested("Resources and operations that the policy applies to.", MatchResources)
    param_kind = Nested("Kind of the parameter objects, which expressions see as `params`.", ParamKind)
    validations = ListOf("CEL rules that requests must satisfy.", Validation)
    variables = MergedList("Named expressions that the rules can use.", Variable, "name")


class ValidatingAdmissionPolicyStatus(ObjectSchema):
    """Observed state of a policy."""

    conditions = ListOf("Status conditions.", Condition, list_type="map", list_map_keys=("type",))
    observed_generation = Int("The `metadata.generation` on which this status is based.", bits=64)
    type_checking = Nested("Results of type-checking the expressions.", TypeChecking)


class ValidatingAdmissionPolicy(ApiObject):
    """Validates requests with CEL rules. It takes effect only through a ValidatingAdmissionPolicyBinding."""

    spec = Nested("Rules of the policy.", ValidatingAdmissionPolicySpec)
    status = Nested("Observed state of the policy.", ValidatingAdmissionPolicyStatus)


class ValidatingAdmissionPolicyBindingSpec(ObjectSchema):
    """The policy to enforce, its parameters, and the requests that it applies to."""

    match_resources = Nested("Further restricts the requests that the policy matches.", MatchResources)
    param_ref = Nested("Parameter objects for the policy.", ParamRef)
    policy_name = Str("Name of the policy.", required=True, allow_empty=True, checks=(checks.dns_subdomain,))
    validation_actions = ListOf(
        "Actions for a failed validation: Deny, Warn or Audit.",
        Str("An action."),
        list_type="set",
        required=True,
        allow_empty=True,
    )


class ValidatingAdmissionPolicyBinding(ApiObject):
    """Enables a ValidatingAdmissionPolicy for a set of requests."""

    spec = Nested("Policy, parameters and scope of the binding.", ValidatingAdmissionPolicyBindingSpec, required=True)


def variables_of(spec: Obj) -> tuple[str, ...]:
    """Return the names that a policy's expressions may use."""
    return (*CONDITION_VARIABLES, "variables", *(("params",) if spec.get("paramKind") else ()))


PARAM_KIND = Column("ParamKind", lambda obj, _now: _param_kind(obj), description="Kind of the parameter objects.")


class PolicyStrategy(Strategy):
    """Behaviour of policies."""

    metadata_written_by_status = ()
    allow_unconditional_update = False
    has_generation = True
    columns = (
        Column(
            "Validations",
            lambda obj, _now: len((obj.get("spec") or {}).get("validations") or ()),
            type="integer",
            description="Number of validation rules.",
        ),
        PARAM_KIND,
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the rules and compile their expressions."""
        return list(_validate_policy(obj.get("spec") or {}, obj["metadata"].get("name") or ""))

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check the conditions. The expressions are not compiled again."""
        return validate_status_conditions(obj)


def _param_kind(obj: Obj) -> str:
    kind = (obj.get("spec") or {}).get("paramKind")
    return f"{kind.get('apiVersion')}/{kind.get('kind')}" if kind else "<unset>"


def _validate_policy(spec: Obj, name: str) -> Iterator[FieldError]:
    if not spec.get("validations") and not spec.get("auditAnnotations"):
        yield required("spec.validations", "validations or auditAnnotations must contain at least one item")
    environment = environment_of(variables_of(spec))
    yield from validate_policy_inputs(spec, environment)
    for index, rule in enumerate(spec.get("validations") or ()):
        yield from _validate_validation(rule, f"spec.validations[{index}]", environment)
    annotations = spec.get("auditAnnotations") or ()
    yield from duplicates("spec.auditAnnotations", (annotation["key"] for annotation in annotations), "key")
    for index, audit_annotation in enumerate(annotations):
        path = f"spec.auditAnnotations[{index}]"
        yield from checks.qualified_name(f"{name}/{audit_annotation['key']}", f"{path}.key")
        yield from environment.validate(
            audit_annotation["valueExpression"], f"{path}.valueExpression", "string", "null"
        )


def validate_policy_inputs(spec: Obj, environment: Environment) -> Iterator[FieldError]:
    """Check what any policy matches, its parameters and its variables, which are declared in `environment`."""
    if spec.get("matchConstraints") is None:
        yield required("spec.matchConstraints")
    elif not spec["matchConstraints"].get("resourceRules"):
        yield required("spec.matchConstraints.resourceRules")
    yield from validate_match(spec.get("matchConstraints") or {}, "spec.matchConstraints")
    if spec.get("paramKind") is not None:
        yield from _validate_param_kind(spec["paramKind"], "spec.paramKind")
    known = [name for name in variables_of(spec) if name != "variables"]
    yield from validate_conditions(spec.get("matchConditions") or [], "spec.matchConditions", known)
    for index, variable in enumerate(spec.get("variables") or ()):
        yield from environment.validate_variable(variable["name"], variable["expression"], f"spec.variables[{index}]")


def _validate_param_kind(kind: Obj, path: str) -> Iterator[FieldError]:
    yield from (required(f"{path}.{key}") for key in ("apiVersion", "kind") if not kind.get(key))
    if api_version := kind.get("apiVersion"):
        group, _, version = api_version.rpartition("/")
        yield from checks.dns_subdomain(group, f"{path}.apiVersion")
        yield from invalid_each(f"{path}.apiVersion", api_version, validate_dns1035_label(version))
    yield from checks.dns1035_label((kind.get("kind") or "").lower(), f"{path}.kind")


def _validate_validation(rule: Obj, path: str, environment: Environment) -> Iterator[FieldError]:
    yield from environment.validate(rule["expression"], f"{path}.expression", "bool")
    if rule.get("messageExpression"):
        yield from environment.validate(
            rule["messageExpression"], f"{path}.messageExpression", "string", hidden="authorizer"
        )
    message = rule.get("message")
    if message and len(message.strip().splitlines()) != 1:
        yield invalid(f"{path}.message", message, "must be one line of text")
    if rule.get("reason") is not None and rule["reason"] not in REASONS:
        yield not_supported(f"{path}.reason", rule["reason"], REASONS)


def _param_ref(obj: Obj, _now: datetime) -> Any:
    reference = (obj.get("spec") or {}).get("paramRef") or {}
    if reference.get("name"):
        return f"{reference.get('namespace') or '*'}/{reference['name']}"
    return describe_label_selector(reference["selector"]) if "selector" in reference else "<unset>"


class BindingStrategy(Strategy):
    """Behaviour of bindings."""

    admission_lists_often = True
    allow_unconditional_update = False
    has_generation = True
    columns = (
        Column(
            "PolicyName", lambda obj, _now: (obj.get("spec") or {}).get("policyName") or "", description="The policy."
        ),
        Column("ParamRef", _param_ref, description="Parameter objects of the binding."),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the policy reference, the parameters and the actions."""
        return list(_validate_binding(obj.get("spec") or {}))


def validate_binding_inputs(spec: Obj) -> Iterator[FieldError]:
    """Check the policy reference, the parameters and the rules of any binding."""
    if not spec.get("policyName"):
        yield required("spec.policyName")
    reference = spec.get("paramRef")
    if reference is not None:
        if bool(reference.get("name")) == (reference.get("selector") is not None):
            yield required("spec.paramRef.name", "one of name or selector must be specified")
        if not reference.get("parameterNotFoundAction"):
            yield required("spec.paramRef.parameterNotFoundAction")
    yield from validate_match(spec.get("matchResources") or {}, "spec.matchResources")


def _validate_binding(spec: Obj) -> Iterator[FieldError]:
    yield from validate_binding_inputs(spec)
    actions = spec.get("validationActions") or []
    yield from duplicates("spec.validationActions", actions)
    if not actions:
        yield required("spec.validationActions", "at least one validation action is required")
    yield from (
        not_supported(f"spec.validationActions[{index}]", action, ACTIONS)
        for index, action in enumerate(actions)
        if action not in ACTIONS
    )
    if {"Deny", "Warn"} <= set(actions):
        yield invalid(
            "spec.validationActions",
            actions,
            "must not contain both Deny and Warn (repeating the same validation "
            "failure information in the API response and headers serves no "
            "purpose)",
        )


POLICIES = builtin_kind(
    VALIDATINGADMISSIONPOLICIES,
    ValidatingAdmissionPolicy,
    PolicyStrategy(),
    categories=("api-extensions",),
    subresources=("status",),
)
BINDINGS = builtin_kind(
    VALIDATINGADMISSIONPOLICYBINDINGS,
    ValidatingAdmissionPolicyBinding,
    BindingStrategy(),
    categories=("api-extensions",),
)
KINDS = (POLICIES, BINDINGS)
