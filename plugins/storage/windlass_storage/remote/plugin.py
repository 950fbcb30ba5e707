"""Registers the volume driver `windlass-remote` and `windlass storage`. Every process loads this module."""

from collections.abc import Sequence
from typing import Any, ClassVar

from windlass import CommandRegistration, DriverRegistration, NodeContext, hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_storage.remote import hooks
from windlass_storage.remote.command_table import COMMANDS

windlass_hookspec_versions = (1,)


class Hooks:
    """The caller of hooks, once the plugins are loaded."""

    relay: ClassVar[Any] = None


def _build(context: NodeContext) -> Any:
    from windlass_storage.remote.driver import RemoteDriver  # noqa: PLC0415 - only the agent needs it

    return RemoteDriver(context.state_dir, context.node_name)


@hookimpl
def add_hooks(pluginmanager: Any) -> None:
    """Declare `register_storage_providers`."""
    pluginmanager.add_hookspecs(hooks)
    Hooks.relay = pluginmanager.hook


@hookimpl
def register_volume_drivers() -> Sequence[DriverRegistration]:
    """Register the driver."""
    return [DriverRegistration("windlass-remote", _build, "windlass.dev/remote: directories in a remote service")]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `storage`."""
    return COMMANDS


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep the storage's credentials from a drill."""
    return [RestoreRules("windlass-remote-storage", silence="windlass_storage.remote.restoring:silence")]
