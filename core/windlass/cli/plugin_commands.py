"""Find the commands of plugins. The options that affect this are read early, because the command is not known yet."""

import os
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from importlib import metadata
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING

import click

from windlass.cli.lazy import resolve
from windlass.cli.local.datadir import DataDir, default_data_dir
from windlass.cli.local.recall import recorded_options
from windlass.config import PluginsConfig, load_config
from windlass.errors import ConfigError, PluginError
from windlass.plugin import hookspecs
from windlass.plugin.files import find_files

if TYPE_CHECKING:
    from windlass.plugin.loading.discovery import Source
    from windlass.plugin.loading.manager import Owned, PluginManager

CLUSTER_MANAGER = "windlass-cluster"


class PluginCommands:
    """The plugins' commands for one command line, under its `--config` and `--plugins-dir` or the local cluster's."""

    def __init__(self, arguments: Sequence[str]) -> None:
        self._path = next(reversed(_values(arguments, "--config")), "")
        self._directories = _values(arguments, "--plugins-dir")
        self._config = load_config(None).plugins
        # A command reports an invalid file itself, and a plugin's `--config` may mean something else.
        with suppress(ConfigError, OSError):
            self._recall(DataDir(Path(next(reversed(_values(arguments, "--data-dir")), default_data_dir()))))
        with suppress(ConfigError, OSError):
            if self._path:
                self._config = load_config(Path(self._path)).plugins

    def _recall(self, data_dir: DataDir) -> None:
        options = recorded_options(data_dir)
        self._path = self._path or options.get("config", "")
        self._directories = self._directories or list(filter(None, options.get("plugins_dirs", "").split(os.pathsep)))

    def names(self) -> list[str]:
        """Return the names of the commands that are neither disabled nor blocked."""
        found = {**self._from_directories, **self._installed}
        return [name for name, owned in found.items() if not self._disabled_reason(name, owned.owner)]

    def get(self, name: str) -> click.Command | None:
        """Return a command. Raises ConfigError if it is disabled, or if its plugin is blocked."""
        if name in self.of_cluster_manager:
            owner, command = CLUSTER_MANAGER, self.of_cluster_manager[name]
        elif owned := self._installed.get(name) or self._from_directories.get(name):
            owner, command = owned.owner, owned.value
        else:
            return None
        if reason := self._disabled_reason(name, owner):
            raise ConfigError(f"{self._path}: {reason}")
        return resolve(command)

    def third_party(self, name: str) -> "Owned[click.Command] | None":
        """Return a third party's command of this name. Nothing is loaded if there is no third-party plugin."""
        installed = [one for one in metadata.entry_points(group=hookspecs.PROJECT) if one not in self._own]
        files = find_files(dict.fromkeys((*self._config.directories, *self._directories)))
        if not installed and not files:
            return None
        from windlass.logs import silenced  # noqa: PLC0415 - see `_load`

        # A broken plugin must not keep `doctor` or `restart` from running.
        with silenced(), suppress(PluginError):
            manager = _load(replace(self._config, on_contract_error="skip"), [*self._own, *installed, *files])
            owned = manager.drivers(hookspecs.register_commands).get(name)
            if owned is not None and manager.records[owned.owner].is_third_party:
                return owned
        return None

    def is_built_in(self, name: str) -> bool:
        """Return whether a command belongs to a built-in plugin."""
        if name in self.of_cluster_manager:
            return True
        owned = self._installed.get(name)
        return owned is not None and not self._manager.records[owned.owner].is_third_party

    def built_in(self, name: str) -> click.Command | None:
        """Return a built-in plugin's command, even if a third party's overrides it."""
        if name in self.of_cluster_manager:
            return resolve(self.of_cluster_manager[name])
        owned = self._of_built_in_plugins.get(name)
        return None if owned is None else resolve(owned.value)

    def _disabled_reason(self, name: str, plugin: str) -> str:
        if plugin in self._config.blocked:
            return f"{plugin} is in [plugins] blocked"
        full = f"commands/{name}"
        return f"{full} is in [plugins] disabled" if full in self._config.disabled else ""

    @cached_property
    def of_cluster_manager(self) -> dict[str, click.Command]:
        """The commands that stop and diagnose a cluster. No other plugin is loaded, so none can delay or break them."""
        found = self._own.select(name=CLUSTER_MANAGER)
        return {command.name: command for plugin in found for command in plugin.load().register_commands()}

    @cached_property
    def _of_built_in_plugins(self) -> "dict[str, Owned[click.Command]]":
        return _load(PluginsConfig(), self._own).drivers(hookspecs.register_commands)

    @cached_property
    def _own(self) -> metadata.EntryPoints:
        return metadata.distribution(hookspecs.PROJECT).entry_points.select(group=hookspecs.PROJECT)

    @cached_property
    def _manager(self) -> "PluginManager":
        return _load(load_config(None).plugins)

    @cached_property
    def _installed(self) -> "dict[str, Owned[click.Command]]":
        return self._manager.drivers(hookspecs.register_commands)

    @cached_property
    def _from_directories(self) -> "dict[str, Owned[click.Command]]":
        """Loaded only if needed, so that an agent never imports the files of another cluster on this machine."""
        directories = tuple(dict.fromkeys((*self._config.directories, *self._directories)))
        if directories == load_config(None).plugins.directories:
            return {}
        config = replace(self._config, directories=directories, disabled=(), on_contract_error="skip")
        return _load(config).drivers(hookspecs.register_commands)


def _load(config: PluginsConfig, sources: "Iterable[Source] | None" = None) -> "PluginManager":
    """Load plugins. The loader imports logging and metrics, which would add a sixth to the start of `windlass status`."""
    from windlass.plugin.loading.manager import PluginManager  # noqa: PLC0415

    manager = PluginManager(config)
    manager.load(sources)
    return manager


def _values(arguments: Sequence[str], option: str) -> list[str]:
    words = [part for word in arguments for part in (word.split("=", 1) if word.startswith(f"{option}=") else [word])]
    return [value for name, value in pairwise(words) if name == option]
