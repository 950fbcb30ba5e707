"""The plugin `windlass-notify`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Mapping, Sequence
from pkgutil import resolve_name
from typing import Any

from windlass import CommandRegistration, ControllerRegistration, hookimpl
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_notify.names import PLUGIN

windlass_hookspec_versions = (1,)
windlass_requires = ("windlass-diagnosis",)


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the section `windlass-notify`."""
    return {"section": PLUGIN, "schema": resolve_name("windlass_notify.schemas:Settings")}


@hookimpl
def register_kinds() -> Sequence[Any]:
    """Register NotificationTarget."""
    return [resolve_name("windlass_notify.schemas:KIND")]


@hookimpl
def register_routes() -> Sequence[ServerRegistration[Any]]:
    """Register the route that `windlass run --notify` reads."""
    return [ServerRegistration(PLUGIN, resolve_name("windlass_notify.route:build"), "names a namespace's targets")]


def _build_notifier(context: Any) -> Any:
    return resolve_name("windlass_notify.controller:Notifier")(context)


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the controller."""
    return [ControllerRegistration("notify", _build_notifier)]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `windlass notify` without importing it."""
    return [CommandRegistration("notify", "windlass_notify.commands:notify", "Send messages when something breaks.")]


@hookimpl(optionalhook=True)
def register_diagnosis_checks() -> Sequence[Any]:
    """Register the checks of targets and of Jobs' annotations."""
    return list(resolve_name("windlass_notify.checks:CHECKS"))


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep messages from being repeated, or sent by a drill."""
    return [
        RestoreRules(
            "windlass-notify", keep="windlass_notify.restoring:keep", silence="windlass_notify.restoring:silence"
        )
    ]
