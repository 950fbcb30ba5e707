"""Enforce ValidatingAdmissionPolicies. `windlass.moved` gives this package its public name."""

from windlass_api.policies.enforcement.policies import ValidatingAdmissionPolicies

__all__ = ["ValidatingAdmissionPolicies"]
