"""Registration of `windlass hostagent`, its section of the configuration, and its DNS and device drivers."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, ValidationError, fields, validate, validates_schema

from windlass import CommandRegistration, DriverRegistration, NodeContext, hookimpl
from windlass.objects import is_extended
from windlass_hostagent.command_table import COMMANDS
from windlass_hostagent.registries import RegistriesSchema

windlass_hookspec_versions = (1,)


def _check_resource(name: str) -> None:
    """Reject a name that is not an extended resource."""
    if not is_extended(name):
        raise ValidationError(f"{name!r} must have a domain prefix, such as example.com/{name.rpartition('/')[2]}")


class DeviceSchema(Schema):
    """The device files behind one extended resource."""

    paths = fields.List(
        fields.String(validate=validate.Regexp("^/dev/")),
        validate=validate.Length(min=1),
        metadata={"description": "Device files under /dev that every container gets when it requests the resource."},
    )
    each = fields.List(
        fields.String(validate=validate.Regexp("^/dev/")),
        validate=validate.Length(min=1),
        metadata={
            "description": "Files or glob patterns under /dev. Each match is a device that is allocated separately."
        },
    )
    count = fields.Integer(
        strict=True,
        validate=validate.Range(min=0),
        load_default=1,
        metadata={"description": "Number of units that the node advertises, per device. 0 withdraws the resource."},
    )

    @validates_schema
    def _check_files(self, data: Mapping[str, Any], **_options: Any) -> None:
        if not {"paths", "each"} & data.keys():
            raise ValidationError("set paths, each, or both")


class AgentSchema(Schema):
    """Settings of the host agent."""

    devices = fields.Dict(
        keys=fields.String(validate=_check_resource),
        values=fields.Nested(DeviceSchema),
        metadata={"description": "Host devices to advertise, by extended resource name such as `example.com/fuse`."},
    )
    dns_standby = fields.Boolean(
        metadata={
            "description": "Leave a process that serves cluster DNS until the agent is back, or until `--cleanup`.",
            "default": "`true`",
        },
    )
    extra_runtimes = fields.List(
        fields.String(),
        metadata={
            "description": "Runtimes beside the node's default one. A RuntimeClass selects one by its `handler`.",
            "default": "`[]`",
        },
    )
    log_root = fields.String(
        validate=validate.Regexp("^(/|$)", error="must be an absolute path, or empty to disable"),
        metadata={
            "description": "Directory for the log folders `pods` and `containers`. An empty string disables them.",
            "default": "`$WINDLASS_LOG_ROOT`, else `/var/log` for root",
        },
    )
    node_grace_period_seconds = fields.Integer(
        strict=True,
        validate=validate.Range(min=10, max=3600),
        metadata={
            "description": "Time without a heartbeat after which the node is considered lost.",
            "default": "`40`",
        },
    )
    probe_nodes = fields.Boolean(
        metadata={
            "description": "Probe the other nodes, and move Service traffic and pool addresses off unreachable ones.",
            "default": "`true`",
        },
    )
    registries = fields.Nested(
        RegistriesSchema,
        metadata={"description": "How the node reaches [image registries](../manifests/images.md#registries)."},
    )


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the agent's section."""
    return {"section": "windlass-hostagent", "schema": AgentSchema}


def _build_dns(context: NodeContext) -> Any:
    from windlass_hostagent.dns_server.driver import BuiltinDns  # noqa: PLC0415 - only the agent needs dnslib

    return BuiltinDns(context.state_dir if context.config.get("dns_standby", True) else None)


def _build_devices(context: NodeContext) -> Any:
    from windlass_hostagent.devices.files import DeviceFiles  # noqa: PLC0415 - other commands start faster

    return DeviceFiles(context.config["devices"]) if context.config.get("devices") else None


@hookimpl
def register_dns_drivers() -> Sequence[DriverRegistration]:
    """Register the built-in cluster DNS."""
    return [DriverRegistration("builtin", _build_dns, "cluster DNS in the host agent")]


@hookimpl
def register_device_drivers() -> Sequence[DriverRegistration]:
    """Register the driver for the setting `devices`."""
    return [DriverRegistration("files", _build_devices, "files under /dev as extended resources")]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the command."""
    return COMMANDS
