"""The plugin `windlass-devices-allocation`: dynamic resource allocation in the scheduler."""

from collections.abc import Sequence
from typing import Any

from windlass import hookimpl
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration, without_options

windlass_hookspec_versions = (1,)
windlass_requires = ("windlass-kinds-resource", "windlass-scheduler")
NAME = "DynamicResources"


def _build() -> Any:
    # This module imports NumPy, so only the process that schedules loads it.
    from windlass_devices.allocation.dynamic_resources import DynamicResources  # noqa: PLC0415

    return DynamicResources()


@hookimpl(trylast=True)  # so that it runs where the placeholder would
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Replace the scheduler's placeholder, which rejects every pod with claims."""
    return [without_options(NAME, _build, replaces=NAME)]
