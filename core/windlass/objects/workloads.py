"""Public rules of pod templates, HorizontalPodAutoscalers, CronJobs and PodDisruptionBudgets."""

from windlass.apis.autoscaling.printer import SOURCES as METRIC_SOURCE_FIELDS
from windlass.apis.autoscaling.v2 import FASTEST as DEFAULT_SCALING_BEHAVIOR
from windlass.apis.batch.v1.schedule import Schedule, ScheduleError
from windlass.rules.disruption_budgets import DISRUPTION_ALLOWED, SYNC_FAILED, covers, disruption_condition
from windlass.rules.pod_templates import comparable_template
