"""The built-in plugin `windlass-backups`. Every process loads this module, so it imports the others on demand."""

from collections.abc import Callable, Sequence
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import CommandRegistration, DriverRegistration, NodeContext, ObjView, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.interfaces.controller import ControllerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_backups.command_table import COMMANDS
from windlass_backups.names import TASK

windlass_hookspec_versions = (1,)


@hookimpl
def register_kinds() -> Sequence[Any]:
    """Register BackupRepository, VolumeBackup, VolumeRestore and VolumeMove."""
    from windlass_backups.kinds import backup, move, repository, restore  # noqa: PLC0415

    return [repository.KIND, backup.KIND, restore.KIND, move.KIND]


def _when_used(target: str) -> Callable[[Any], Any]:
    """Return what builds a controller, named as `module:class`, that is imported and run once backups are used."""
    return lambda context: resolve_name("windlass_backups.controllers.activation:WhenUsed")(context, target)


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the manager's side of backups, restores and moves."""
    return [
        ControllerRegistration("volume-backups", _when_used("windlass_backups.controllers.running:BackupController")),
        ControllerRegistration("volume-move", _when_used("windlass_backups.moves.controller:MoveController")),
    ]


def _build_home_recorder(server: Any) -> Any:
    from windlass_backups.writers.home import HomeRecorder  # noqa: PLC0415

    return server.data_dir and HomeRecorder(server, server.data_dir)


@hookimpl
def register_server_controllers() -> Sequence[ServerRegistration[Any]]:
    """Register what lets a copy of the data directory be noticed."""
    return [ServerRegistration("backup-home", _build_home_recorder, "records where the data directory is")]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `windlass volumes` without importing it."""
    return COMMANDS


@hookimpl(tryfirst=True)
def register_authorizers() -> Sequence[DriverRegistration]:
    """Register the nodes' access to their tasks, ahead of the node authorizer."""
    build = builder("windlass_backups.node.access:TaskAuthorizer", takes_context=False)
    return [DriverRegistration("volume-tasks", build, "lets a node run its own backups and restores")]


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the limits of nodes and tenants, and the lock of a claim that is being moved."""
    restriction = builder("windlass_backups.node.access:TaskRestriction", takes_context=False)
    of_backups = builder("windlass_backups.admission:BackupAdmission", takes_context=False)
    of_moves = builder("windlass_backups.moves.admission:MoveAdmission", takes_context=False)
    return [
        DriverRegistration("VolumeTaskRestriction", restriction, "limits a node to reporting its tasks"),
        DriverRegistration("VolumeBackupAdmission", of_backups, "limits what tenants back up"),
        DriverRegistration("VolumeMove", of_moves, "keeps pods from a claim that is being moved"),
    ]


class _NodeWorker:
    """Imports the worker once the node has a task."""

    def __init__(self, context: NodeContext) -> None:
        self._state_dir = context.state_dir
        self._key_hints: dict[tuple[str, str], str] = {}

    def is_needed(self, pod: ObjView) -> bool:
        return TASK in (pod["metadata"].get("annotations") or ())

    async def run(self, node: Any) -> None:
        from windlass_backups.node.worker import Worker  # noqa: PLC0415

        await Worker(node, self._state_dir, self._key_hints).run()


@hookimpl
def register_node_workers() -> Sequence[DriverRegistration]:
    """Register the worker that runs restic on a node."""
    return [DriverRegistration("volume-backups", _NodeWorker, "backs up and restores the node's volumes")]


@hookimpl(optionalhook=True)
def register_diagnosis_checks() -> Sequence[Any]:
    """Register the checks of backups."""
    from windlass_backups.reports.diagnosis import CHECKS  # noqa: PLC0415

    return CHECKS


@hookimpl(optionalhook=True)
def register_dashboard_pages() -> Sequence[Any]:
    """Register the page that shows, creates and restores backups."""
    from windlass_dashboard import Page  # noqa: PLC0415

    directory = Path(__file__).parent / "reports" / "page"
    return [
        Page("volume-backups", "Volume backups", directory, "Storage", ("list", "volumebackups.backup.windlass.dev"))
    ]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Register the rules for repositories and tasks, and for workloads that are tied to a machine."""
    return [
        RestoreRules(
            "windlass-backups",
            keep="windlass_backups.cluster.rules:keep",
            forget_machines="windlass_backups.cluster.rules:forget_machines",
            load="windlass_backups.writers.home:stay_home",
        ),
        RestoreRules(
            "windlass-pins",
            keep="windlass_backups.cluster.pins:keep_nodes_apart",
            forget_machines="windlass_backups.cluster.pins:move_workloads",
        ),
    ]
