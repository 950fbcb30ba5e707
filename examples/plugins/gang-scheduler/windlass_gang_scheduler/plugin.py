"""Registers the plugin. Every Windlass process imports this module, so the scheduling code is imported in `build`."""

from collections.abc import Mapping, Sequence
from typing import Any

from windlass import SchedulerPluginRegistration, hookimpl


def build(_options: Mapping[str, Any]) -> Any:
    """Build the plugin in the scheduler's process."""
    from windlass_gang_scheduler.gangs import GangScheduler

    return GangScheduler()


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the gang scheduler."""
    return [SchedulerPluginRegistration("GangScheduler", build)]
