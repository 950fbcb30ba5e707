"""The built-in plugin `windlass-devices-sharing`."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookimpl
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration

windlass_hookspec_versions = (1,)


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the default choice of a device. With weight 0, every other plugin is called first."""
    from windlass_devices.sharing.choice import FullestDevice  # noqa: PLC0415 - only in the manager

    return [SchedulerPluginRegistration("DeviceSharing", lambda _options: FullestDevice(), weight=0.0)]


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the check of the annotations."""
    from windlass_devices.sharing.admission import DeviceShares  # noqa: PLC0415 - only in the API server

    return [DriverRegistration(DeviceShares.name, lambda _context: DeviceShares(), "checks pods' shares of devices")]
