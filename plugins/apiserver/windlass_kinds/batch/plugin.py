"""The plugin `windlass-kinds-batch`: Jobs and CronJobs."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.batch.v1")
