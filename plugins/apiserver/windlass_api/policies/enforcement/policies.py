"""ValidatingAdmissionPolicy: rules in CEL for writes of any kind. Costs nothing while there is no binding."""

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from windlass.aio.fairness import spend
from windlass.errors import (
    ApiError,
    ErrorDetails,
    FieldError,
    ForbiddenError,
    InvalidError,
    TooLargeError,
    UnauthorizedError,
)
from windlass.logs import get_logger
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import ObjectReader
from windlass_api.dynamic_admission.matching import is_exempt, matches, namespace_of, variables
from windlass_api.dynamic_admission.versions import in_version_of
from windlass_api.policies.enforcement.parameters import parameters_of
from windlass_api.policies.enforcement.violation import Violation

if TYPE_CHECKING:  # the expression language is imported when there is a policy
    from windlass_api.policies.enforcement.compiled_policy import CompiledPolicy

Part = Mapping[str, Any]
POLICIES = "validatingadmissionpolicies.admissionregistration.k8s.io"
BINDINGS = "validatingadmissionpolicybindings.admissionregistration.k8s.io"
ERRORS: Mapping[str, type[ApiError]] = {
    "Forbidden": ForbiddenError,
    "Unauthorized": UnauthorizedError,
    "RequestEntityTooLarge": TooLargeError,
}
POLICY_COST = 30
log = get_logger(__name__)


class ValidatingAdmissionPolicies:
    """Denies, warns about or logs the writes that violate a bound policy."""

    name = "ValidatingAdmissionPolicy"
    keeps_schema = True
    admits = ()
    validates_connect = True

    def __init__(self) -> None:
        self._compiled: dict[str, tuple[str, CompiledPolicy]] = {}

    def admit(self, request: AdmissionRequest) -> None:
        """Do nothing: this plugin only validates."""

    def validate(self, request: AdmissionRequest) -> None:
        """Raise for the first violated rule of a binding that denies."""
        bindings = request.reader.list(BINDINGS)
        if not bindings or is_exempt(request):
            return
        found = [*self._until_denied(bindings, request)]  # before any effect: a costly evaluation starts again
        for name, binding, violation in found:
            _enforce(name, binding, violation, request)

    def _until_denied(
        self, bindings: Sequence[Part], request: AdmissionRequest
    ) -> Iterator[tuple[str, Part, Violation]]:
        """Yield the violations with their policy's name and their binding, up to the first that denies the write."""
        for binding in bindings:
            policy = request.reader.get(POLICIES, "", binding["spec"]["policyName"])
            if policy is not None and matches(binding["spec"].get("matchResources"), request):
                for violation in self._violations(policy, binding, request):
                    yield policy["metadata"]["name"], binding, violation
                    if "Deny" in _actions(binding):
                        return

    def _violations(self, policy: Part, binding: Part, request: AdmissionRequest) -> Iterator[Violation]:
        if not matches(policy["spec"].get("matchConstraints"), request):
            return
        spend(POLICY_COST)
        try:
            shown = in_version_of((policy["spec"].get("matchConstraints") or {}).get("resourceRules") or (), request)
            all_parameters = [*parameters_of(policy["spec"], binding["spec"], request)]
        except ApiError as error:
            if policy["spec"].get("failurePolicy") != "Ignore":
                yield Violation(f"failed to convert an object: {error}")
            return
        inputs = {**variables(shown), "namespaceObject": namespace_of(request)}
        for parameters in all_parameters:
            if isinstance(parameters, Violation):
                yield parameters
            else:
                yield from self._compile(policy, request.reader).violations({**inputs, "params": parameters})

    def _compile(self, policy: Part, reader: ObjectReader) -> CompiledPolicy:
        from windlass_api.policies.enforcement.compiled_policy import CompiledPolicy  # noqa: PLC0415 - see above

        name = policy["metadata"]["name"]
        version = policy["metadata"]["resourceVersion"]
        known = self._compiled.get(name)
        if known is None or known[0] != version:
            self._compiled = {key: kept for key, kept in self._compiled.copy().items() if reader.get(POLICIES, "", key)}
            known = self._compiled[name] = (version, CompiledPolicy(policy["spec"]))
        return known[1]


def _actions(binding: Part) -> Sequence[str]:
    return binding["spec"].get("validationActions") or ("Deny",)


def _enforce(policy: str, binding: Part, violation: Violation, request: AdmissionRequest) -> None:
    actions = _actions(binding)
    name = binding["metadata"]["name"]
    if "Warn" in actions:
        request.warnings.append(
            f"Validation failed for ValidatingAdmissionPolicy '{policy}' with binding '{name}': {violation.message}"
        )
    if "Audit" in actions:
        log.info(
            "policy_broken",
            policy=policy,
            binding=name,
            user=request.user.name,
            resource=request.resource,
            namespace=request.namespace,
            name=request.name,
            reason=violation.message,
        )
    if "Deny" in actions:
        group = f".{request.group}" if request.group else ""
        text = f"ValidatingAdmissionPolicy '{policy}' with binding '{name}' denied request: {violation.message}"
        cause = FieldError("", text, reason="")  # for the reason Invalid, kubectl prints only the causes
        raise ERRORS.get(violation.reason, InvalidError)(
            f'{request.resource}{group} "{request.name}" is forbidden: {text}',
            details=ErrorDetails(group=request.group, kind=request.resource, name=request.name, causes=[cause]),
        )
