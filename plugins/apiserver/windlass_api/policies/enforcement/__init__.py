"""Enforce ValidatingAdmissionPolicies."""

from windlass_api.policies.enforcement.policies import ValidatingAdmissionPolicies

__all__ = ["ValidatingAdmissionPolicies"]
