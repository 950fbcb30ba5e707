"""The built-in plugin `windlass-history`. Every process loads this module, so it imports the others on first use."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import CommandRegistration, DriverRegistration, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_history.command_table import COMMANDS

windlass_hookspec_versions = (1,)


def _in_server(name: str, function: str, description: str) -> list[ServerRegistration[Any]]:
    build = builder(f"windlass_history.server.activation:{function}")
    return [ServerRegistration(name, build, description, requires=("kinds/Pod",))]


@hookimpl(trylast=True)
def register_commit_wrappers() -> Sequence[ServerRegistration[Any]]:
    """Register the recorder. It is the innermost wrapper, so it sees no write that another rejects."""
    return _in_server("pod-records", "build_recorder", "records submitters and finished pods")


@hookimpl
def register_server_controllers() -> Sequence[ServerRegistration[Any]]:
    """Register the storing, copying and expiry of records."""
    return _in_server("pod-records", "build_maintenance", "stores, replicates and expires the records of pods")


@hookimpl
def register_routes() -> Sequence[ServerRegistration[Any]]:
    """Register `/history.windlass.dev`."""
    return _in_server("pod-records", "build_routes", "serves the records, usage and logs of deleted pods")


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `history`, `usage` and `erase-history`."""
    return COMMANDS


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the section `windlass-history`."""
    return {"section": "windlass-history", "schema": resolve_name("windlass_history.settings:HistorySchema")}


@hookimpl(optionalhook=True)
def register_diagnosis_checks() -> Sequence[Any]:
    """Register the check for records that cannot be stored."""
    return [resolve_name("windlass_history.diagnosis:CHECK")]


@hookimpl(optionalhook=True)
def register_dashboard_pages() -> Sequence[Any]:
    """Register the page of usage and records."""
    from windlass_dashboard import Page  # noqa: PLC0415

    return [Page("history", "History", Path(__file__).with_name("page"), "Batch", ("get", "pods/log"))]


@hookimpl
def register_node_workers() -> Sequence[DriverRegistration]:
    """Register the worker that keeps a node's logs and measures its pods."""
    build = resolve_name("windlass_history.node.worker:HistoryWorker")
    return [DriverRegistration("history", build, "keeps the logs of the node's pods, and measures them")]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Put the records into the cluster's backups."""
    return [
        RestoreRules(
            "windlass-history",
            save="windlass_history.restoring:save",
            keep="windlass_history.restoring:keep",
            load="windlass_history.restoring:load",
        )
    ]
