"""Scheduler metrics, with kube-scheduler's names where they exist."""

from prometheus_client import Counter, Gauge, Histogram

SCHEDULE_ATTEMPTS = Counter(
    "scheduler_schedule_attempts",
    "Attempts to schedule a pod, by result: scheduled, unschedulable or error.",
    ["result"],
)
PLUGIN_FAILURES = Counter(
    "scheduler_plugin_failures",
    "Calls of a scheduler plugin that raised an exception or returned an invalid result.",
    ["plugin", "extension_point"],
)
PENDING_PODS = Gauge(
    "scheduler_pending_pods",
    "Pending pods, by queue: active, backoff, unschedulable, gated; unserved: no profile has their schedulerName.",
    ["queue"],
)
BATCH_SECONDS = Histogram(
    "scheduler_batch_duration_seconds",
    "Time to schedule one batch of equivalent pods.",
    buckets=(0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1.0),
)
POD_SECONDS = Histogram(
    "scheduler_pod_scheduling_sli_duration_seconds",
    "Time from a pod entering the queue, after its scheduling gates, until it is bound.",
    buckets=tuple(0.01 * 2**power for power in range(0, 20, 2)),
)
POD_ATTEMPTS = Histogram(
    "scheduler_pod_scheduling_attempts", "Attempts until a pod is bound.", buckets=(1, 2, 4, 8, 16)
)
PREEMPTION_ATTEMPTS = Counter("scheduler_preemption_attempts", "Attempts to preempt pods for a pending pod.")
SCHEDULED = SCHEDULE_ATTEMPTS.labels("scheduled")
