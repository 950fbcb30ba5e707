"""Registers the RBAC kinds and their default objects. The authorizer that reads them belongs to `windlass-auth`."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook, part

if TYPE_CHECKING:
    from windlass.registry.backend import WriterCheck

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook("windlass_auth.rbac.v1")
register_server_controllers = hook(
    part(
        "default-roles",
        "windlass_auth.rbac.bootstrap:DefaultRoles",
        "creates and repairs the default roles and bindings",
    ),
    part(
        "component-roles",
        "windlass_auth.rbac.bootstrap:ComponentRoles",
        "creates and repairs the roles of Kubernetes' components",
    ),
    part(
        "retired-roles",
        "windlass_auth.rbac.retired_objects:RetiredRoles",
        "deletes the unused default roles of earlier releases",
    ),
)
register_restore_rules = hook(RestoreRules("windlass-rbac", keep="windlass_auth.rbac.restoring:keep"))


def writer_checks() -> Mapping[str, WriterCheck]:
    """Return the escalation check. It is not a registration, so nothing can disable or replace it."""
    from windlass_auth.rbac import escalation, v1  # noqa: PLC0415 - only the API server needs these

    return {v1.GROUP: escalation.check_escalation}
