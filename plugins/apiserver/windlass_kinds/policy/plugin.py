"""The plugin `windlass-kinds-policy`: PodDisruptionBudgets."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.policy.v1")
