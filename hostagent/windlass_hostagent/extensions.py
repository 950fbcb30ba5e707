"""Builds DNS drivers, device drivers and container listeners, whose failures the agent attributes to their plugins."""

import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Generic, TypeVar

from windlass.plugin.isolation.guarding import PluginCalls
from windlass.plugin.loading.manager import DriverHook, PluginManager
from windlass.plugin.loading.selection import full_name

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Extension(Generic[T]):
    """A driver, its name as in `plugins list`, and the guard that logs and counts its plugin's failures."""

    name: str
    driver: T
    calls: PluginCalls

    @property
    def title(self) -> str:
        """The driver and its plugin, for messages."""
        return f"{self.name} of plugin {self.calls.name}"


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
            reason = f"{full_name(hook.__name__, name)} cannot be built: {type(error).__name__}: {error}"
            plugins.records[owned.owner].fail(reason, trace=traceback.format_exc())
    return [extension for extension in built if extension is not None]
