"""The built-in plugin `windlass-devices-packing`."""

from collections.abc import Sequence

from windlass import hookimpl
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration, without_options

windlass_hookspec_versions = (1,)

TIE_BREAKER_WEIGHT = 0.01
"""The whole range of such a score is one point, so that every preference of a user outweighs it."""


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the default policy for pods that request devices, and the policies that a user can enable."""
    # These modules import NumPy, so only the process that schedules loads them.
    from windlass_devices.packing import baselines, fragmentation, usable  # noqa: PLC0415

    return [
        without_options("DevicePacking", usable.DevicePacking, weight=TIE_BREAKER_WEIGHT),
        without_options("packing", usable.Packing, weight=TIE_BREAKER_WEIGHT, enabled_by_default=False),
        without_options("fragmentation", fragmentation.Fragmentation, enabled_by_default=False),
        without_options("best-fit", baselines.BestFit, enabled_by_default=False),
        without_options("random", baselines.Random, enabled_by_default=False),
    ]
