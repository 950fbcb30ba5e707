"""Registers the built-in scheduler plugins, in the order in which their filters run."""

from collections.abc import Sequence

from windlass import hookimpl
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration

windlass_hookspec_versions = (1,)


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the default kube-scheduler plugins that Windlass implements, with their default weights."""
    # These modules import NumPy, so only the process that schedules loads them.
    from windlass_scheduler import registrations  # noqa: PLC0415

    return registrations.REGISTRATIONS
