"""Builds DNS drivers, device drivers, container listeners, image providers and node workers.

They have no guarding proxy, because each caller decides what a failure costs. It calls them inside `calls.guard`.
"""

import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from windlass.aio.escapes import describe, original
from windlass.boundary.calls import Errors, PluginCallError
from windlass.plugin.isolation.guarding import PluginCalls
from windlass.plugin.loading.manager import DriverHook, PluginManager
from windlass.plugin.loading.selection import full_name

ANY_ERROR = Errors(expected=(PluginCallError,))
"""For a call that has no way to decline, so that every exception is a failure."""


@dataclass(frozen=True, slots=True)
class Extension[T]:
    """A driver, its name as in `plugins list`, and the guard that logs and counts its plugin's failures."""

    name: str
    driver: T
    calls: PluginCalls

    @property
    def title(self) -> str:
        """The driver and its plugin, for messages."""
        return f"{self.name} of plugin {self.calls.name}"

    def guarded(self, protocol: type, errors: Errors = ANY_ERROR) -> Any:
        """Return the driver with each method inside the boundary, for a caller that knows only this Protocol."""
        if self.calls.is_built_in:
            return self.driver
        from windlass.plugin.isolation.guarded_driver import guard_driver  # noqa: PLC0415 - only for third parties

        return guard_driver(self.driver, self.calls, errors, [protocol], f"{self.name} ")


def raised_by_plugin(error: PluginCallError) -> str:
    """Describe the exception that a guard has replaced, or return '' if it has found another problem."""
    if error.__cause__ is None:
        return ""
    cause = original(error.__cause__)
    return repr(cause) if isinstance(cause, Exception) else describe(cause)


def build_extension(
    plugins: PluginManager, hook: DriverHook, name: str, node_name: str, data_dir: Path
) -> Extension[Any] | None:
    """Build one driver; None if its `build` returns that. Raises ConfigError and PluginError."""
    full = full_name(hook.__name__, name)
    driver = plugins.driver(hook, name, {"node_name": node_name, "state_dir": str(data_dir / full)})
    return None if driver is None else Extension(full, driver, plugins.calls_of(plugins.built[full]))


def build_extensions(plugins: PluginManager, hook: DriverHook, node_name: str, data_dir: Path) -> list[Extension[Any]]:
    """Build every driver of a hook.

    A plugin whose driver cannot be built becomes `failed`, and the node runs without it.
    """
    built = []
    for name, owned in plugins.drivers(hook).items():
        try:
            built.append(build_extension(plugins, hook, name, node_name, data_dir))
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            note_unbuilt(plugins, owned.owner, full_name(hook.__name__, name), error)
    return [extension for extension in built if extension is not None]


def note_unbuilt(plugins: PluginManager, plugin: str, name: str, error: Exception) -> str:
    """Mark a plugin as `failed` while its exception is being handled, and return the reason."""
    reason = f"{name} cannot be built: {type(error).__name__}: {error}"
    plugins.records[plugin].fail(reason, trace=traceback.format_exc())
    return reason
