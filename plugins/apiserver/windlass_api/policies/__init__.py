"""ValidatingAdmissionPolicies: admission rules that users write in CEL."""
