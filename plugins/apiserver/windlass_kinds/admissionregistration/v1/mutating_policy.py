"""MutatingAdmissionPolicies and their bindings."""

from collections.abc import Iterator
from datetime import datetime
from typing import TYPE_CHECKING

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import invalid, not_supported, required
from windlass.apimachinery.schema import ListOf, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import MUTATINGADMISSIONPOLICIES, MUTATINGADMISSIONPOLICYBINDINGS
from windlass.errors import FieldError
from windlass_kinds.admissionregistration.v1.matching import (
    FAILURE_POLICIES,
    MatchCondition,
    MatchResources,
    environment_of,
)
from windlass_kinds.admissionregistration.v1.policy import (
    PARAM_KIND,
    BindingStrategy,
    ParamKind,
    ParamRef,
    Variable,
    validate_binding_inputs,
    validate_policy_inputs,
    variables_of,
)

if TYPE_CHECKING:
    from windlass_kinds.cel.admission import Environment

MUTATING_OPERATIONS = ("*", "CONNECT", "CREATE", "UPDATE")
PATCH_FIELDS = {"ApplyConfiguration": "applyConfiguration", "JSONPatch": "jsonPatch"}
"""The field of a mutation that has the expression, by `patchType`."""
RESULT_TYPES = {"ApplyConfiguration": "Object", "JSONPatch": "list(JSONPatch)"}


class ApplyConfiguration(ObjectSchema):
    """Fields to merge into the object, by the rules of server-side apply."""

    expression = Str(
        "CEL expression such as `Object{spec: Object.spec{replicas: 2}}`. It cannot set atomic lists or maps."
    )


class JSONPatch(ObjectSchema):
    """JSON Patch operations on the object."""

    expression = Str("CEL expression such as `[JSONPatch{op: 'add', path: '/spec/replicas', value: 2}]`.")


class Mutation(ObjectSchema):
    """One change to the admitted object."""

    apply_configuration = Nested("The change, if `patchType` is ApplyConfiguration.", ApplyConfiguration)
    json_patch = Nested("The change, if `patchType` is JSONPatch.", JSONPatch)
    patch_type = Str("Form of the change: ApplyConfiguration or JSONPatch.", required=True, enum=tuple(PATCH_FIELDS))


class MutatingAdmissionPolicySpec(ObjectSchema):
    """The changes that a policy makes, and the requests that they apply to."""

    failure_policy = Str(
        "What to do if a change cannot be made: Fail the request, or Ignore the error.",
        default="Fail",
        enum=FAILURE_POLICIES,
    )
    match_conditions = MergedList(
        "CEL expressions that must all be true for the policy to apply.", MatchCondition, "name"
    )
    match_constraints = Nested("Resources and operations that the policy applies to.", MatchResources)
    mutations = ListOf("Changes to make. Each one sees the result of those before it.", Mutation)
    param_kind = Nested("Kind of the parameter objects, which expressions see as `params`.", ParamKind)
    reinvocation_policy = Str(
        "IfNeeded runs the policy again after the other policies and the webhooks. Never runs it once.",
        enum=("IfNeeded", "Never"),
    )
    variables = ListOf("Named expressions that the mutations can use.", Variable)


class MutatingAdmissionPolicy(ApiObject):
    """Changes written objects with CEL expressions. It takes effect only through a MutatingAdmissionPolicyBinding."""

    spec = Nested("Changes that the policy makes.", MutatingAdmissionPolicySpec)


class MutatingAdmissionPolicyBindingSpec(ObjectSchema):
    """The policy to run, its parameters, and the requests that it applies to."""

    match_resources = Nested("Further restricts the requests that the policy matches.", MatchResources)
    param_ref = Nested("Parameter objects for the policy.", ParamRef)
    policy_name = Str("Name of the policy.", checks=(checks.dns_subdomain,))


class MutatingAdmissionPolicyBinding(ApiObject):
    """Enables a MutatingAdmissionPolicy for a set of requests."""

    spec = Nested("Policy, parameters and scope of the binding.", MutatingAdmissionPolicyBindingSpec)


def _count_mutations(obj: Obj, _now: datetime) -> int:
    return len((obj.get("spec") or {}).get("mutations") or ())


class MutatingPolicyStrategy(Strategy):
    """Behaviour of policies."""

    admission_gets_often = True
    allow_unconditional_update = False
    has_generation = True
    columns = (
        Column("Mutations", _count_mutations, type="integer", description="Number of mutations."),
        PARAM_KIND,
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the rules and compile the expressions."""
        return list(_validate_policy(obj.get("spec") or {}))


def _validate_policy(spec: Obj) -> Iterator[FieldError]:
    environment = environment_of(variables_of(spec))
    yield from validate_policy_inputs(spec, environment)
    yield from _validate_operations(spec, "matchConstraints")
    if not spec.get("mutations"):
        yield required("spec.mutations", "mutations must contain at least one item")
    for index, mutation in enumerate(spec.get("mutations") or ()):
        yield from _validate_mutation(mutation, f"spec.mutations[{index}]", environment)
    if not spec.get("reinvocationPolicy"):
        yield required("spec.reinvocationPolicy")


def _validate_mutation(mutation: Obj, path: str, environment: Environment) -> Iterator[FieldError]:
    chosen = mutation["patchType"]
    for patch_type, field in PATCH_FIELDS.items():
        patch = mutation.get(field)
        if patch_type != chosen:
            if patch is not None:
                yield invalid(f"{path}.{field}", f"{{{field}}}", f"must not be specified when patchType is {chosen}")
        elif patch is None:
            yield required(f"{path}.{field}", f"must be specified when patchType is {chosen}")
        else:
            text = patch.get("expression") or ""
            yield from environment.validate(text, f"{path}.{field}.expression", RESULT_TYPES[chosen], can_patch=True)


def _validate_operations(spec: Obj, field: str) -> Iterator[FieldError]:
    for rule in (spec.get(field) or {}).get("resourceRules") or ():
        for operation in rule.get("operations") or ():
            if operation not in MUTATING_OPERATIONS:
                yield not_supported(f"spec.{field}.resourceRules.operations", operation, MUTATING_OPERATIONS)


class MutatingBindingStrategy(BindingStrategy):
    """Behaviour of bindings."""

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the policy reference, the parameters and the rules."""
        spec = obj.get("spec") or {}
        return [*validate_binding_inputs(spec), *_validate_operations(spec, "matchResources")]


KINDS = (
    builtin_kind(
        MUTATINGADMISSIONPOLICIES, MutatingAdmissionPolicy, MutatingPolicyStrategy(), categories=("api-extensions",)
    ),
    builtin_kind(
        MUTATINGADMISSIONPOLICYBINDINGS,
        MutatingAdmissionPolicyBinding,
        MutatingBindingStrategy(),
        categories=("api-extensions",),
    ),
)
