"""Select the mutating policies for a write, and run them in the order of their names.

Each step computes a new object and has no other effect, because a costly step starts again in a thread.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from windlass.admission.chain import SecondPass
from windlass.aio.fairness import offload_if_costly, preload
from windlass.apis.resources import MUTATINGADMISSIONPOLICIES, MUTATINGADMISSIONPOLICYBINDINGS
from windlass.errors import ApiError, ErrorDetails, FieldError, ForbiddenError
from windlass.logs import get_logger
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.plugin.interfaces.authn import ObjectReader
from windlass.registry.conversion import with_conversions
from windlass_api.dynamic_admission.matching import is_exempt, matches
from windlass_api.dynamic_admission.versions import converted_back, in_version_of
from windlass_api.policies.enforcement.parameters import parameters_of
from windlass_api.policies.enforcement.violation import Violation

if TYPE_CHECKING:  # the expression language is imported when there is a policy
    from windlass_api.policies.mutation.compiled_policy import CompiledMutations, Outcome

Part = Mapping[str, Any]
POLICIES = MUTATINGADMISSIONPOLICIES.qualified
BINDINGS = MUTATINGADMISSIONPOLICYBINDINGS.qualified
log = get_logger(__name__)


class _Invocation(NamedTuple):
    """A policy with one binding and one result of `parameters_of`."""

    policy: Part
    binding: Part
    parameters: Any


class MutatingAdmissionPolicies:
    """The admission plugin that applies the bound policies. It does nothing while no binding exists."""

    name = "MutatingAdmissionPolicy"
    validates = ()
    admits_connect = True
    reports_changes = True

    def __init__(self) -> None:
        self._compiled: dict[str, tuple[str, CompiledMutations]] = {}

    def validate(self, request: AdmissionRequest) -> None:
        """Do nothing: this plugin only mutates."""

    async def admit(self, request: AdmissionRequest) -> bool | SecondPass:
        """Run the matching policies, and return whether they replaced `request.obj`. Raises 403 if one fails."""
        if not request.reader.list(BINDINGS) or request.obj is None or is_exempt(request):
            return False
        before = request.obj
        repeated = []
        for invocation in await _step(lambda: list(_invocations(request))):
            has_run = await self._invoke(invocation, request)
            # Kubernetes counts a policy's own run as a change, so IfNeeded always means twice.
            if has_run and invocation.policy["spec"]["reinvocationPolicy"] == "IfNeeded":
                repeated.append(invocation)
        changed = request.obj is not before
        return SecondPass(changed, partial(self._reinvoke, repeated, request)) if repeated else changed

    async def _reinvoke(self, invocations: list[_Invocation], request: AdmissionRequest) -> bool:
        before = request.obj
        still_matching = [
            invocation for invocation in invocations if _matches(invocation.policy, invocation.binding, request)
        ]
        for invocation in still_matching:
            await self._invoke(invocation, request)
        return request.obj is not before

    async def _invoke(self, invocation: _Invocation, request: AdmissionRequest) -> bool:
        """Run one policy, and return whether its match conditions were met."""
        if isinstance(invocation.parameters, Violation):
            _fail(invocation, f"failed to configure binding: {invocation.parameters.message}", request)
            return False
        rules = invocation.policy["spec"]["matchConstraints"]["resourceRules"]
        try:
            shown = await _step(partial(in_version_of, rules, request))
        except ApiError as error:
            _fail(invocation, f"failed to convert an object: {error}", request)
            return False
        await preload("windlass_api.policies.mutation.compiled_policy")
        outcome = await offload_if_costly(self._evaluate, invocation, shown)
        for failure in outcome.failures:
            _fail(invocation, failure, request)
        if outcome.obj is not None and outcome.obj is not shown.obj:
            request.obj = await converted_back(outcome.obj, shown, request)
        return outcome.obj is not None

    def _evaluate(self, invocation: _Invocation, shown: AdmissionRequest) -> Outcome:
        return self._compile(invocation.policy, shown.reader).run(shown, invocation.parameters)

    def _compile(self, policy: Part, reader: ObjectReader) -> CompiledMutations:
        from windlass_api.policies.mutation.compiled_policy import CompiledMutations  # noqa: PLC0415 - see above

        name = policy["metadata"]["name"]
        version = policy["metadata"]["resourceVersion"]
        known = self._compiled.get(name)
        if known is None or known[0] != version:
            known = (version, CompiledMutations(policy["spec"]))
            existing = {key: kept for key, kept in self._compiled.copy().items() if reader.get(POLICIES, "", key)}
            self._compiled = {**existing, name: known}
        return known[1]


async def _step[T](function: Callable[[], T]) -> T:
    return await with_conversions(lambda: offload_if_costly(function))


def _invocations(request: AdmissionRequest) -> Iterator[_Invocation]:
    bindings = sorted(
        request.reader.list(BINDINGS), key=lambda binding: (binding["spec"]["policyName"], binding["metadata"]["name"])
    )
    for binding in bindings:
        policy = request.reader.get(POLICIES, "", binding["spec"]["policyName"])
        if policy is not None and _matches(policy, binding, request):
            for parameters in _parameters(policy["spec"], binding["spec"], request):
                yield _Invocation(policy, binding, parameters)


def _parameters(policy: Part, binding: Part, request: AdmissionRequest) -> list[Any]:
    kind = policy.get("paramKind")
    reference = binding.get("paramRef")
    resource = request.reader.resource_of(kind["apiVersion"], kind["kind"]) if kind else None
    if resource is not None and reference is not None:
        # Without a namespace, a selector would take parameters from every user's namespace.
        if resource.namespaced and not (reference.get("namespace") or request.namespace):
            return [Violation("set paramRef.namespace, because the written object has no namespace")]
        if not resource.namespaced and reference.get("namespace"):
            return [Violation("remove paramRef.namespace, because the paramKind is cluster-scoped")]
    try:
        return list(parameters_of(policy, binding, request))
    except ApiError as error:
        return [Violation(f"failed to convert an object: {error}")]


def _matches(policy: Part, binding: Part, request: AdmissionRequest) -> bool:
    return matches(policy["spec"]["matchConstraints"], request) and matches(
        binding["spec"].get("matchResources"), request
    )


def _fail(invocation: _Invocation, problem: str, request: AdmissionRequest) -> None:
    """Reject the write, or only log the failure if the failure policy is Ignore."""
    policy = invocation.policy["metadata"]["name"]
    binding = invocation.binding["metadata"]["name"]
    if invocation.policy["spec"].get("failurePolicy") == "Ignore":
        # An error can quote values of the object.
        reason = "withheld for a Secret" if request.resource == "secrets" else problem
        log.warning("mutation_failed", policy=policy, binding=binding, name=request.name, reason=reason)
        return
    text = f"policy '{policy}' with binding '{binding}' denied request: {problem}"
    causes = [FieldError("", text, reason="")]
    raise ForbiddenError(
        text, details=ErrorDetails(group=request.group, kind=request.resource, name=request.name, causes=causes)
    )
