"""Enforce ValidatingAdmissionPolicies. `windlass.moved` gives this package its public name."""

from windlass_extensions.policies.enforcement.policies import ValidatingAdmissionPolicies

__all__ = ["ValidatingAdmissionPolicies"]
