"""Registers the volume driver `csi`, its settings and its checks."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from marshmallow import Schema, fields, validate

from windlass import DriverRegistration, NodeContext, PrerequisitesContext, hookimpl
from windlass.plugin.interfaces.prerequisites import Prerequisites

windlass_hookspec_versions = (1,)
KUBELET_DIR = "/var/lib/kubelet"


class CsiSchema(Schema):
    """Settings for [CSI drivers](../manifests/storage.md#csi-drivers)."""

    kubelet_dir = fields.String(
        validate=validate.Regexp("^/+[^/.]", error=f"must be an absolute path such as {KUBELET_DIR}"),
        metadata={
            "description": "Directory for the drivers' sockets and mounts. Their manifests must use the same one.",
            "default": f"`{KUBELET_DIR}`",
        },
    )


def _build(context: NodeContext) -> Any:
    from windlass_storage.csi.driver import CsiDriver  # noqa: PLC0415 - only the agent needs it

    return CsiDriver(Path(context.config.get("kubelet_dir", KUBELET_DIR)), context.state_dir, context.node_name)


def _prerequisites(context: PrerequisitesContext) -> Prerequisites:
    from windlass_storage.csi.checks import check  # noqa: PLC0415 - only `doctor` needs it

    return Prerequisites(lambda: check(Path(context.config.get("kubelet_dir", KUBELET_DIR)), context.data_dir))


@hookimpl
def register_volume_drivers() -> Sequence[DriverRegistration]:
    """Register the driver."""
    return [DriverRegistration("csi", _build, "csi: the volumes of CSI drivers that run in pods")]


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Register the checks of `windlass doctor`."""
    return [DriverRegistration("volume_drivers/csi", _prerequisites)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-storage-csi", "schema": CsiSchema}
