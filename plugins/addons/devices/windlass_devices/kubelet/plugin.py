"""Registers the device drivers `device-plugins`, `dra` and `pod-resources`, and their settings."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from marshmallow import Schema, fields, validate

from windlass import DriverRegistration, NodeContext, RuntimeDriverError, hookimpl

windlass_hookspec_versions = (1,)
SECTION = "windlass-devices-kubelet"
KUBELET_DIR = "/var/lib/kubelet"


class KubeletSchema(Schema):
    """Settings for device plugins, DRA drivers and the pod resources socket."""

    kubelet_dir = fields.String(
        validate=validate.Regexp("^/+[^/.]", error=f"must be an absolute path such as {KUBELET_DIR}"),
        metadata={
            "description": "Directory for their sockets. Their manifests must use the same one.",
            "default": f"`{KUBELET_DIR}`",
        },
    )


def _build_device_plugins(context: NodeContext) -> Any:
    from windlass_devices.kubelet.device_plugins.driver import DevicePlugins  # noqa: PLC0415 - only the agent needs it

    return DevicePlugins(_directory(context, "Device plugins"), context.state_dir)


def _build_dra(context: NodeContext) -> Any:
    from windlass_devices.kubelet.dra.driver import DraDrivers  # noqa: PLC0415 - only the agent needs it

    return DraDrivers(_directory(context, "DRA drivers"), context.state_dir)


def _build_pod_resources(context: NodeContext) -> Any:
    from windlass_devices.kubelet.pod_resources.driver import PodResources  # noqa: PLC0415 - only the agent needs it

    return PodResources(_directory(context, "The pod resources API"))


def _directory(context: NodeContext, title: str) -> Any:
    from windlass_hostlib.kubelet import KubeletDirectory, User  # noqa: PLC0415 - only the agent needs it

    root = Path(context.config.get("kubelet_dir", KUBELET_DIR))
    user = User(title, SECTION, RuntimeDriverError)
    return KubeletDirectory.of_device_driver(root, context.state_dir, context.node_name, user)


@hookimpl
def register_device_drivers() -> Sequence[DriverRegistration]:
    """Register the drivers."""
    return [
        DriverRegistration("device-plugins", _build_device_plugins, "the devices of Kubernetes' device plugins"),
        DriverRegistration("dra", _build_dra, "prepares ResourceClaims through DRA drivers"),
        DriverRegistration("pod-resources", _build_pod_resources, "the kubelet's pod resources socket, for exporters"),
    ]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": SECTION, "schema": KubeletSchema}
