"""Register admission policies and their bindings, and enforce them."""

from collections.abc import Callable, Sequence

from windlass import DriverRegistration, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook(
    "windlass_kinds.admissionregistration.v1.policy", "windlass_kinds.admissionregistration.v1.mutating_policy"
)
register_restore_rules = hook(
    RestoreRules("windlass-admission-policies", keep="windlass_kinds.restoring.policies:keep_admission_policies")
)
_policies = builder("windlass_api.policies.enforcement:ValidatingAdmissionPolicies", takes_context=False)
_mutating_policies = builder("windlass_api.policies.mutation.policies:MutatingAdmissionPolicies", takes_context=False)


def _registration(kind: str, factory: Callable[[object], object], description: str) -> DriverRegistration:
    requires = ("windlass-admission", f"kinds/{kind}", f"kinds/{kind}Binding")
    return DriverRegistration(kind, factory, description, requires=requires)


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Enforce the policies. Configurations block `windlass-admission` to turn this off too."""
    return [
        _registration("MutatingAdmissionPolicy", _mutating_policies, "applies the mutations of the bound CEL policies"),
        _registration("ValidatingAdmissionPolicy", _policies, "enforces the bound CEL policies"),
    ]
