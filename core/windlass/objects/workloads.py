"""Public rules of pod templates, HorizontalPodAutoscalers, CronJobs and PodDisruptionBudgets."""

from windlass.apis.rollout_gates import ADMITTED, AWAITS_ADMISSION, deadline_start, is_gated
from windlass.rules.autoscaling import FASTEST as DEFAULT_SCALING_BEHAVIOR
from windlass.rules.autoscaling import SOURCES as METRIC_SOURCE_FIELDS
from windlass.rules.cron_schedule import Schedule, ScheduleError
from windlass.rules.disruption_budgets import DISRUPTION_ALLOWED, SYNC_FAILED, covers, disruption_condition
from windlass.rules.pod_templates import comparable_template
