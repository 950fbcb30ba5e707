"""The plugin `windlass-kinds-resource`: the kinds of dynamic resource allocation."""

from windlass.apis.resources import RESOURCESLICES
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.resource.v1")
register_restore_rules = hook(
    RestoreRules(
        "windlass-devices",
        forget_machines="windlass_kinds.restoring.devices:forget_machines",
        of_machines=(RESOURCESLICES,),
    )
)
