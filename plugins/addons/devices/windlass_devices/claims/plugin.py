"""The plugin `windlass-devices-claims`: the controllers of ResourceClaims, and the permissions for their status."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.interfaces.controller import ControllerRegistration

windlass_hookspec_versions = (1,)
windlass_requires = ("windlass-kinds-resource",)


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the check of the permissions."""
    build = builder("windlass_devices.claims.authorization:StatusAuthorization", takes_context=False)
    description = "separates the scheduler's and the drivers' access to a ResourceClaim's status"
    return [DriverRegistration("WindlassClaimStatusAuthorization", build, description)]


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controllers `resourceclaim` and `device-taint-eviction`."""
    from windlass_devices.claims.controller import ClaimController  # noqa: PLC0415 - only the manager needs the client
    from windlass_devices.claims.eviction import TaintEviction  # noqa: PLC0415

    return [
        ControllerRegistration("resourceclaim", ClaimController),
        ControllerRegistration("device-taint-eviction", TaintEviction),
    ]
