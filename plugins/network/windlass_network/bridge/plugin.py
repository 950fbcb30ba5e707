"""Registration of the bridge network."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, ValidationError, fields, validate

from windlass import DriverRegistration, NodeContext, hookimpl
from windlass_network.bridge.modes import MODES

windlass_hookspec_versions = (1,)
BAD_NAME = "{input!r} is not a valid interface name: use a letter, then letters or digits, at most 15 characters"


def _validate_mtu(mtu: int) -> None:
    if mtu and not 576 <= mtu <= 65535:
        raise ValidationError("must be between 576 and 65535, or 0 to derive it from the host's link")


class NodeNetworkSchema(Schema):
    """The settings that `bridge` and `cni` share."""

    masquerade = fields.Boolean(
        metadata={
            "description": "Whether traffic that leaves the cluster gets the host's source address.",
            "default": "`true`",
        }
    )
    mtu = fields.Integer(
        validate=_validate_mtu,
        metadata={
            "description": "MTU of pod interfaces, 576 to 65535. 0 derives it from the host's link.",
            "default": "`0`",
        },
    )


class BridgeSchema(NodeNetworkSchema):
    """Settings of the network driver `bridge`."""

    bridge = fields.String(
        validate=validate.Regexp(r"^[a-z][a-z0-9]{0,14}$", error=BAD_NAME),
        metadata={"description": "Name of the node's bridge interface.", "default": '`"wl0"`'},
    )
    mode = fields.String(
        validate=validate.OneOf(MODES),
        metadata={
            "description": (
                "How pods reach other nodes: a VXLAN tunnel, routes on a shared link, or routes that you add."
            ),
            "default": '`"vxlan"`',
        },
    )
    wireguard_port = fields.Integer(
        validate=validate.Range(1, 65534),
        metadata={"description": "UDP port of the encrypted network.", "default": "`8473`"},
    )


def _build(context: NodeContext) -> Any:
    from windlass_network.bridge.driver import build  # noqa: PLC0415 - pyroute2 is large: only where it runs

    return build(context.config)


@hookimpl
def register_network_drivers() -> Sequence[DriverRegistration]:
    """Register the bridge network."""
    return [DriverRegistration("bridge", _build, "one bridge per node, a veth pair per pod, VXLAN between nodes")]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-network-bridge", "schema": BridgeSchema}
