"""The plugin `windlass-devices-claims`: the controller of ResourceClaims."""

from collections.abc import Sequence

from windlass import hookimpl
from windlass.plugin.interfaces.controller import ControllerRegistration

windlass_hookspec_versions = (1,)
windlass_requires = ("windlass-kinds-resource",)


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controller `resourceclaim`."""
    from windlass_devices.claims.controller import ClaimController  # noqa: PLC0415 - only the manager needs the client

    return [ControllerRegistration("resourceclaim", ClaimController)]
