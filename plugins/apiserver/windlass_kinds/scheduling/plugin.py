"""The plugin `windlass-kinds-scheduling`: PriorityClasses."""

from windlass_kinds.initial_objects import initial_objects_hook
from windlass_kinds.registration import kinds_hook
from windlass_kinds.scheduling.system_classes import system_classes

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_kinds.scheduling.v1")
register_server_controllers = initial_objects_hook(
    "system-priority-classes", "PriorityClass", system_classes(), restored=True
)
