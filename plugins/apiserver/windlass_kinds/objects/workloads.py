"""Public rules of pod templates, HorizontalPodAutoscalers, CronJobs and PodDisruptionBudgets."""

from importlib import import_module
from typing import TYPE_CHECKING, Any

from windlass.apis.rollout_gates import (
    ADMITTED,
    ADMITTED_PODS,
    AWAITS_ADMISSION,
    admitted_pods,
    deadline_start,
    is_gated,
)
from windlass.objects.schedules import Schedule, ScheduleError
from windlass_kinds.rules.autoscaling import FASTEST as DEFAULT_SCALING_BEHAVIOR
from windlass_kinds.rules.autoscaling import SOURCES as METRIC_SOURCE_FIELDS
from windlass_kinds.rules.disruption_budgets import DISRUPTION_ALLOWED, SYNC_FAILED, covers, disruption_condition
from windlass_kinds.rules.pod_records import pod_record, recorded_pods

if TYPE_CHECKING:
    from windlass_kinds.rules.pod_templates import comparable_template

__all__ = [
    "ADMITTED",
    "ADMITTED_PODS",
    "AWAITS_ADMISSION",
    "DEFAULT_SCALING_BEHAVIOR",
    "DISRUPTION_ALLOWED",
    "METRIC_SOURCE_FIELDS",
    "SYNC_FAILED",
    "Schedule",
    "ScheduleError",
    "admitted_pods",
    "comparable_template",
    "covers",
    "deadline_start",
    "disruption_condition",
    "is_gated",
    "pod_record",
    "recorded_pods",
]

if not TYPE_CHECKING:  # mypy would accept any name

    def __getattr__(name: str) -> Any:
        """Import `comparable_template` on first use. It needs the pod's schema, which commands would otherwise load."""
        if name != "comparable_template":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return import_module("windlass_kinds.rules.pod_templates").comparable_template
