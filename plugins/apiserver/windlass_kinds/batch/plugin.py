"""The plugin `windlass-kinds-batch`: Jobs and CronJobs."""

from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.batch.v1")
register_restore_rules = hook(
    RestoreRules(
        "windlass-jobs", keep="windlass_kinds.restoring.jobs:keep", silence="windlass_kinds.restoring.jobs:silence"
    )
)
