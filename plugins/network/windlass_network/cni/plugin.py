"""Registration of the CNI network."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import ValidationError, fields, validate, validates_schema

from windlass import DriverRegistration, NodeContext, hookimpl
from windlass_network.bridge.modes import MODES
from windlass_network.bridge.plugin import NodeNetworkSchema
from windlass_network.cni.conflist import BIN_DIRS, EXTERNAL, read_text

windlass_hookspec_versions = (1,)


class CniSchema(NodeNetworkSchema):
    """Settings of the network driver `cni`."""

    conflist = fields.String(
        validate=validate.Regexp(r"/|\s*\{", error="must be an absolute path, or the JSON text itself"),
        metadata={
            "description": "The CNI network configuration list: the absolute path of a file, or its JSON text.",
            "default": "`bridge` with `host-local`",
            "on_join": read_text,
        },
    )
    conf_dir = fields.String(
        validate=validate.Regexp("/", error="must be an absolute path"),
        metadata={
            "description": "A directory in which a DaemonSet installs the configuration, such as `/etc/cni/net.d`. "
            "Replaces `conflist`."
        },
    )
    bin_dirs = fields.List(
        fields.String(validate=validate.Regexp("/[^:]*$", error="must be an absolute path without a colon")),
        validate=validate.Length(min=1),
        metadata={
            "description": "Directories with the plugins' programs, in search order.",
            "default": ", ".join(f"`{directory}`" for directory in BIN_DIRS),
        },
    )
    mode = fields.String(
        validate=validate.OneOf((*MODES, EXTERNAL)),
        metadata={
            "description": (
                "How pods reach other nodes, as for `bridge`. With `external`, Windlass only runs the plugins."
            ),
            "default": '`"vxlan"`, or `"external"` with `conf_dir`',
        },
    )

    @validates_schema
    def _check_one_source(self, data: Mapping[str, Any], **_options: Any) -> None:
        if data.keys() >= {"conflist", "conf_dir"}:
            raise ValidationError("set conflist or conf_dir, not both")


def _build(context: NodeContext) -> Any:
    from windlass_network.cni.driver import CniDriver  # noqa: PLC0415 - pyroute2 is large

    return CniDriver(context.config)


@hookimpl
def register_network_drivers() -> Sequence[DriverRegistration]:
    """Register the CNI network."""
    return [DriverRegistration("cni", _build, "CNI plugins attach the pods, VXLAN connects the nodes")]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-network-cni", "schema": CniSchema}
