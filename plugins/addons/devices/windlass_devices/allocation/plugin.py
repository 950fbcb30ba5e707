"""The plugin `windlass-devices-allocation`: dynamic resource allocation in the scheduler."""

from collections.abc import Mapping, Sequence
from typing import Any

from windlass import hookimpl
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration

windlass_hookspec_versions = (1,)
windlass_requires = ("windlass-kinds-resource", "windlass-scheduler")
NAME = "DynamicResources"


def _check_options(options: Mapping[str, Any]) -> list[str]:
    return [f"accepts only the options enabled and weight, but got {', '.join(sorted(options))}"] if options else []


def _build(options: Mapping[str, Any]) -> Any:
    for mistake in _check_options(options):
        raise ValueError(mistake)
    # This module imports NumPy, so only the process that schedules loads it.
    from windlass_devices.allocation.dynamic_resources import DynamicResources  # noqa: PLC0415

    return DynamicResources()


@hookimpl(trylast=True)  # so that it runs where the placeholder would
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Replace the scheduler's placeholder, which rejects every pod with claims."""
    return [SchedulerPluginRegistration(NAME, _build, check_options=_check_options, replaces=NAME)]
