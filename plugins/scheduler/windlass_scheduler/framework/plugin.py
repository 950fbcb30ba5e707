"""Registers the scheduler, its configuration section and `windlass explain`.

This is a separate plugin from the default policies (`windlass_scheduler.plugin`), so that either can be blocked.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from windlass import CommandRegistration, DriverRegistration, SchedulerContext, hookimpl
from windlass.logs import get_logger
from windlass_scheduler.command_table import COMMANDS
from windlass_scheduler.framework.config import SECTION, SchedulerSchema, option_errors

windlass_hookspec_versions = (1,)


def _build(context: SchedulerContext) -> Any:
    # This module imports NumPy, so only the process that schedules loads it.
    from windlass_scheduler.framework.loop import scheduler_factory  # noqa: PLC0415

    factory = scheduler_factory(context.scheduler_plugins, context.config)
    report = context.report or (lambda mistake: get_logger(__name__).warning("plugin_mistake", detail=mistake))
    for mistake in option_errors(context.scheduler_plugins, context.config):
        report(mistake)
    return factory


@hookimpl
def register_schedulers() -> Sequence[DriverRegistration]:
    """Register the scheduler that runs every profile."""
    return [DriverRegistration("default-scheduler", _build, "places pods with the registered scheduler plugins")]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register `[plugins.config.windlass-scheduler]`."""
    return {"section": SECTION, "schema": SchedulerSchema}


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the command."""
    return COMMANDS
