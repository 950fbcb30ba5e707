"""Cron schedules, without the pod schemas that `windlass_kinds.objects.workloads` imports."""

from windlass_kinds.rules.cron_schedule import Schedule, ScheduleError
