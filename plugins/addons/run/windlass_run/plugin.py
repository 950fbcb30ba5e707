"""The built-in plugin `windlass-run`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Sequence
from pkgutil import resolve_name
from typing import Any

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import (
    CommandRegistration,
    ControllerContext,
    ControllerRegistration,
    DriverContext,
    DriverRegistration,
    hookimpl,
)
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_run.command_table import COMMANDS

windlass_hookspec_versions = (1,)


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `run` and `runs`."""
    return COMMANDS


def _build_controller(context: ControllerContext) -> Any:
    return resolve_name("windlass_run.controller:AttemptController")(context)


def _build_expiry(context: ControllerContext) -> Any:
    return resolve_name("windlass_run.expiry_controller:ExpiryController")(context)


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controllers that replace the pods of runs that cannot start, and that keep unfetched runs."""
    return [
        ControllerRegistration("windlass-run-attempts", _build_controller),
        ControllerRegistration("windlass-run-expiry", _build_expiry),
    ]


def _build_admission(_context: DriverContext) -> Any:
    return resolve_name("windlass_run.admission:RunOutput")()


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the plugin that keeps the output of deleted pods."""
    return [DriverRegistration("RunOutput", _build_admission, "keeps the output of a run's deleted pods")]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep the runs that are newer than a backup, for their files."""
    return [RestoreRules("windlass-run", keep="windlass_run.restoring:keep")]
