"""Apply MutatingAdmissionPolicies."""
