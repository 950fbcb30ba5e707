"""Register ValidatingAdmissionPolicies and their bindings, and enforce them."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookimpl
from windlass_kinds.registration import kinds_hook

# ruff: noqa: PLC0415 - only the API server pays for these imports
windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.admissionregistration.v1.policy")


def _policies(_config: object) -> object:
    from windlass_api.policies.enforcement import ValidatingAdmissionPolicies

    return ValidatingAdmissionPolicies()


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Enforce the policies. Configurations block `windlass-admission` to turn this off too."""
    requires = ("windlass-admission", "kinds/ValidatingAdmissionPolicy", "kinds/ValidatingAdmissionPolicyBinding")
    description = "enforces the bound CEL policies"
    return [DriverRegistration("ValidatingAdmissionPolicy", _policies, description, requires=requires)]
