"""The admission plugin that evaluates CEL policies. It comes from `windlass_api`, which the core alone lacks."""

from importlib import import_module


def __getattr__(name: str) -> object:
    if name != "ValidatingAdmissionPolicies":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module("windlass_api.policies.enforcement"), name)
