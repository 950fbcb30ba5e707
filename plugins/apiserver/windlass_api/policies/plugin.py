"""Register ValidatingAdmissionPolicies and their bindings, and enforce them."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook

# ruff: noqa: PLC0415 - only the API server pays for these imports
windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.admissionregistration.v1.policy")
register_restore_rules = hook(
    RestoreRules("windlass-admission-policies", keep="windlass_kinds.restoring.policies:keep_admission_policies")
)


def _policies(_config: object) -> object:
    from windlass_api.policies.enforcement import ValidatingAdmissionPolicies

    return ValidatingAdmissionPolicies()


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Enforce the policies. Configurations block `windlass-admission` to turn this off too."""
    requires = ("windlass-admission", "kinds/ValidatingAdmissionPolicy", "kinds/ValidatingAdmissionPolicyBinding")
    description = "enforces the bound CEL policies"
    return [DriverRegistration("ValidatingAdmissionPolicy", _policies, description, requires=requires)]
