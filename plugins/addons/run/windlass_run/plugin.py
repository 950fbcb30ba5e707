"""The built-in plugin `windlass-run`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Sequence

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import CommandRegistration, ControllerRegistration, DriverRegistration, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_run.command_table import COMMANDS

windlass_hookspec_versions = (1,)


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `run` and `runs`."""
    return COMMANDS


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controllers that replace the pods of runs that cannot start, and that keep unfetched runs."""
    return [
        ControllerRegistration("windlass-run-attempts", builder("windlass_run.controller:AttemptController")),
        ControllerRegistration("windlass-run-expiry", builder("windlass_run.expiry_controller:ExpiryController")),
    ]


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the plugin that keeps the output of deleted pods."""
    build = builder("windlass_run.admission:RunOutput", takes_context=False)
    return [DriverRegistration("RunOutput", build, "keeps the output of a run's deleted pods")]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep the runs that are newer than a backup, for their files."""
    return [RestoreRules("windlass-run", keep="windlass_run.restoring:keep")]
