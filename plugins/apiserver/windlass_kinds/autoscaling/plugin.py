"""The plugin `windlass-kinds-autoscaling`: HorizontalPodAutoscalers."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.autoscaling.v1")
