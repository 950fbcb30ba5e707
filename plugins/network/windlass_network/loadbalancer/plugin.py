"""Registration of the load balancer: addresses from pools, announced on the nodes' own link."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, ValidationError, fields, validate, validates

from windlass import hookimpl
from windlass.plugin.interfaces.controller import ControllerRegistration
from windlass.plugin.interfaces.restore import Restore, RestoreRules
from windlass_network.loadbalancer.plan import parse_pool

windlass_hookspec_versions = (1,)


class LoadBalancerSchema(Schema):
    """Settings for Services of type LoadBalancer."""

    pools = fields.List(
        fields.String(),
        metadata={"description": "Address ranges to assign from, such as `10.0.0.0/28` or `10.0.0.10-10.0.0.20`."},
    )
    node_addresses = fields.Boolean(
        metadata={
            "description": "Whether Services get the Nodes' addresses when there are no pools.",
            "default": "`true`",
        }
    )
    load_balancer_class = fields.String(
        validate=validate.Length(min=1),
        metadata={
            "description": "The `spec.loadBalancerClass` to serve, besides Services without a class.",
            "default": '`"windlass.dev/announced"`',
        },
    )

    @validates("pools")
    def check_pools(self, value: Sequence[str], **_: Any) -> None:
        """Reject an invalid address range."""
        for text in value:
            try:
                parse_pool(text)
            except ValueError as error:
                raise ValidationError(str(error)) from error


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controller."""
    from windlass_network.loadbalancer.controller import NAME, LoadBalancerController  # noqa: PLC0415 - only where it runs

    return [ControllerRegistration(NAME, LoadBalancerController)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-network-loadbalancer", "schema": LoadBalancerSchema}


def _silence(restore: Restore) -> None:
    if restore.remove_setting("windlass-network-loadbalancer"):
        restore.notes.append("remove the load balancer's pools")


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep a drill from announcing the original's addresses."""
    return [RestoreRules("windlass-loadbalancer", silence=_silence)]
