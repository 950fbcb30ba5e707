"""The built-in plugin `windlass-rollouts`. Every process loads this module, so it imports the others lazily."""

import os
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from windlass import hookimpl
from windlass.apimachinery.scheme import KindDefinition
from windlass.config.cluster_plugins import FILE_VARIABLE
from windlass.lazy_names import builder
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.interfaces.restore import RestoreRules

if TYPE_CHECKING:
    from windlass.client import Client

windlass_hookspec_versions = (1,)
_build_log = builder("windlass_cluster.rollouts.kinds:RolloutLog", takes_context=False)


@hookimpl
def register_kinds() -> Sequence[KindDefinition]:
    """Register MachineRollout, MachineReport and FileChunk."""
    from windlass_cluster.rollouts.kinds import KINDS  # noqa: PLC0415

    return KINDS


@hookimpl
def register_commit_wrappers() -> Sequence[ServerRegistration[Any]]:
    """Register the log of rollouts."""
    return [ServerRegistration("rollout-log", _build_log, "logs who starts a rollout to all machines")]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the section `windlass-cluster`."""
    from marshmallow import Schema, fields  # noqa: PLC0415

    class ClusterSchema(Schema):
        """Settings of this machine."""

        accept_rollouts = fields.Boolean(
            truthy={True},
            falsy={False},
            metadata={
                "description": "Whether administrators may install plugins on this machine, upgrade it and restart "
                "it through the API.",
                "default": "`true`, except in a cluster from release 0.2.0 or earlier",
            },
        )

    return {"section": "windlass-cluster", "schema": ClusterSchema}


@hookimpl
async def on_startup(process: str, client: Client | None, config: Mapping[str, Any] | None) -> None:
    """Watch the rollout in the manager and the host agent, if `windlass up` or `join` has started them."""
    if client is not None and process != "apiserver" and os.environ.get(FILE_VARIABLE):
        from windlass_cluster.rollouts.trigger import run  # noqa: PLC0415

        await run(client, config or {}, is_manager=process == "manager")


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Register the rules for the rollout and the machines' reports."""
    return [
        RestoreRules(
            "windlass-rollouts",
            keep="windlass_cluster.rollouts.restoring:keep",
            forget_machines="windlass_cluster.rollouts.restoring:forget_machines",
        )
    ]
