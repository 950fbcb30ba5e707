"""The built-in plugin `windlass-devices-cdi`."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from marshmallow import Schema, fields, validate

from windlass import DriverRegistration, hookimpl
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


def _build(config: Mapping[str, Any]) -> Any:
    from windlass_devices.cdi.driver import CdiDevices  # noqa: PLC0415 - only in the agent

    directories = config.get("directories", DIRECTORIES)
    return CdiDevices(directories, Path(config["state_dir"]), offers_gpus=config.get("offer_gpus", True))


def _check(config: Mapping[str, Any]) -> Iterable[Finding]:
    from windlass_devices.cdi.checks import check  # noqa: PLC0415 - only in `doctor`

    return check(config.get("directories", DIRECTORIES), offers_gpus=config.get("offer_gpus", True))


@hookimpl
def register_device_drivers() -> Sequence[DriverRegistration]:
    """Register the driver."""
    return [DriverRegistration("cdi", _build, "CDI devices, and nvidia.com/gpu from NVIDIA's specification")]


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Register the checks of `doctor`."""
    return [DriverRegistration("device_drivers/cdi", lambda config: Prerequisites(partial(_check, config)))]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-devices-cdi", "schema": CdiSchema}
