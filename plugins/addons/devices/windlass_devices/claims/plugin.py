"""The plugin `windlass-devices-claims`: the controllers of ResourceClaims, and the permissions for their status."""

from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, fields

from windlass import DriverContext, DriverRegistration, hookimpl
from windlass.plugin.interfaces.controller import ControllerRegistration

windlass_hookspec_versions = (1,)
windlass_requires = ("windlass-kinds-resource",)


class ClaimsSchema(Schema):
    """Settings for ResourceClaims."""

    granular_status_authorization = fields.Boolean(
        metadata={
            "description": "Whether writing a claim's status also needs the permission `resourceclaims/binding` or "
            "`resourceclaims/driver`, as in Kubernetes 1.36.",
            "default": "`false`",
        }
    )


def _build_authorization(context: DriverContext) -> Any:
    from windlass_devices.claims.authorization import StatusAuthorization  # noqa: PLC0415 - only for the API server

    return StatusAuthorization(is_enabled=context.config.get("granular_status_authorization", False))


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the check of the permissions. It is off by default, because older drivers' roles lack them."""
    description = "separates the scheduler's and the drivers' access to a ResourceClaim's status, if configured"
    return [DriverRegistration("WindlassClaimStatusAuthorization", _build_authorization, description)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's section."""
    return {"section": "windlass-devices-claims", "schema": ClaimsSchema}


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controllers `resourceclaim` and `device-taint-eviction`."""
    from windlass_devices.claims.controller import ClaimController  # noqa: PLC0415 - only the manager needs the client
    from windlass_devices.claims.eviction import TaintEviction  # noqa: PLC0415

    return [
        ControllerRegistration("resourceclaim", ClaimController),
        ControllerRegistration("device-taint-eviction", TaintEviction),
    ]
