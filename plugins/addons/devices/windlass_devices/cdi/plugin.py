"""The built-in plugin `windlass-devices-cdi`."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from marshmallow import Schema, fields, validate

from windlass import DriverRegistration, NodeContext, PrerequisitesContext, hookimpl
from windlass.plugin.interfaces.prerequisites import Finding, Prerequisites

windlass_hookspec_versions = (1,)
DIRECTORIES = ("/etc/cdi", "/var/run/cdi")


class CdiSchema(Schema):
    """Settings of CDI devices."""

    directories = fields.List(
        fields.String(validate=validate.Regexp("^/", error="must be an absolute path")),
        validate=validate.Length(min=1),
        metadata={
            "description": "Directories of CDI specifications. A later one has precedence.",
            "default": '`["/etc/cdi", "/var/run/cdi"]`',
        },
    )
    offer_gpus = fields.Boolean(
        metadata={"description": "Whether to offer `nvidia.com/gpu` from NVIDIA's specification.", "default": "`true`"}
    )


def _build(context: NodeContext) -> Any:
    from windlass_devices.cdi.driver import CdiDevices  # noqa: PLC0415 - only in the agent

    directories = context.config.get("directories", DIRECTORIES)
    return CdiDevices(directories, context.state_dir, offers_gpus=context.config.get("offer_gpus", True))


def _check(context: PrerequisitesContext) -> Iterable[Finding]:
    from windlass_devices.cdi.checks import check  # noqa: PLC0415 - only in `doctor`

    return check(context.config.get("directories", DIRECTORIES), offers_gpus=context.config.get("offer_gpus", True))


def _prerequisites(context: PrerequisitesContext) -> Prerequisites:
    return Prerequisites(partial(_check, context))


@hookimpl
def register_device_drivers() -> Sequence[DriverRegistration]:
    """Register the driver."""
    return [DriverRegistration("cdi", _build, "CDI devices, and nvidia.com/gpu from NVIDIA's specification")]


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Register the checks of `doctor`."""
    return [DriverRegistration("device_drivers/cdi", _prerequisites)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-devices-cdi", "schema": CdiSchema}
