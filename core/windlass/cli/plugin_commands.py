"""Find the commands of plugins. The options that affect this are read early, because the command is not known yet."""

import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from itertools import pairwise, takewhile
from pathlib import Path
from pkgutil import resolve_name
from typing import NamedTuple

import click

from windlass.cli.kubectl.spelling import split_leading_options
from windlass.cli.local.datadir import DataDir, default_data_dir
from windlass.cli.local.recall import recorded_options
from windlass.cli.own_commands import Command
from windlass.config import PluginsConfig, load_config
from windlass.config.cluster_plugins import FILE_VARIABLE, extend_path
from windlass.errors import ConfigError, PluginError
from windlass.plugin.files import find_files
from windlass.plugin.loading.entry_points import has_third_party_entry_points, own_entry_points

CLUSTER_MANAGER = "windlass-cluster"
TABLES = "windlass.commands"
"""The entry point group that lists the built-in plugins' commands.

Importing all plugins would triple the start-up time.
"""


class Found(NamedTuple):
    """A command and the name of its plugin."""

    owner: str
    value: Command
    is_third_party: bool = False


class PluginCommands:
    """The plugins' commands for one command line, under its `--config` and `--plugins-dir` or the local cluster's."""

    def __init__(self, arguments: Sequence[str]) -> None:
        self._path = next(reversed(_values(arguments, "--config")), "")
        self._directories = _values(arguments, "--plugins-dir")
        self._config = load_config(None).plugins
        self._read_tables: dict[str, dict[str, Found]] = {}
        # A command reports an invalid file itself, and a plugin's `--config` may mean something else.
        with suppress(ConfigError, OSError):
            self._recall(_data_dir(arguments))
        with suppress(ConfigError, OSError):
            if self._path:
                self._config = load_config(Path(self._path)).plugins

    def _recall(self, data_dir: DataDir) -> None:
        options = recorded_options(data_dir)
        self._path = self._path or options.get("config", "")
        self._directories = self._directories or list(filter(None, options.get("plugins_dirs", "").split(os.pathsep)))

    def enabled(self) -> dict[str, Command]:
        """Return the commands that are neither disabled nor blocked."""
        found = {**self._from_directories, **self._installed, **self._of_cluster_manager}
        return {
            name: command.value for name, command in found.items() if not self._disabled_reason(name, command.owner)
        }

    def get(self, name: str) -> Command | None:
        """Return a command. Raises ConfigError if it is disabled, or if its plugin is blocked."""
        found = self._find_installed(name) or self._from_directories.get(name)
        if found:
            reason = self._disabled_reason(name, found.owner)
            if reason:
                raise ConfigError(f"{self._path}: {reason}")
        return found.value if found else None

    def third_party(self, name: str) -> Found | None:
        """Return a third party's command of this name. Nothing is loaded if there is no third-party plugin."""
        if not self._has_third_parties:
            return None
        from windlass.logs import silenced  # noqa: PLC0415 - see `_load`

        # A broken plugin must not keep `doctor` or `restart` from running.
        with silenced(), suppress(PluginError):
            config = replace(self._config, directories=self._all_directories, on_contract_error="skip")
            found = _load(config).get(name)
            return found if found and found.is_third_party else None
        return None

    def is_built_in(self, name: str) -> bool:
        """Return whether a command belongs to a built-in plugin."""
        found = self._find_installed(name)
        return found is not None and not found.is_third_party

    def built_in(self, name: str) -> Command | None:
        """Return a built-in plugin's command, even if a third party's overrides it."""
        found = self._find_built_in(name)
        return found.value if found else None

    def _find_built_in(self, name: str) -> Found | None:
        """Import the tables only up to the one that has the command."""
        tables = map(self._table, (CLUSTER_MANAGER, *self._tables))
        return next((table[name] for table in tables if name in table), None)

    def _find_installed(self, name: str) -> Found | None:
        if name not in self._of_cluster_manager and self._has_third_parties:
            return self._installed.get(name)
        return self._find_built_in(name)

    def _disabled_reason(self, name: str, plugin: str) -> str:
        if plugin in self._config.blocked:
            return f"{plugin} is in [plugins] blocked"
        full = f"commands/{name}"
        return f"{full} is in [plugins] disabled" if full in self._config.disabled else ""

    @property
    def _of_cluster_manager(self) -> dict[str, Found]:
        """The commands that stop and diagnose a cluster. No other plugin is loaded, so none can delay or break them."""
        return self._table(CLUSTER_MANAGER)

    def _table(self, plugin: str) -> dict[str, Found]:
        if plugin not in self._read_tables:
            self._read_tables[plugin] = _read_table(plugin, self._tables[plugin]) if plugin in self._tables else {}
        return self._read_tables[plugin]

    @cached_property
    def _tables(self) -> dict[str, str]:
        return own_entry_points(TABLES)

    @cached_property
    def _all_directories(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys((*self._config.directories, *self._directories)))

    @cached_property
    def _has_third_parties(self) -> bool:
        return has_third_parties(self._all_directories)

    @cached_property
    def _installed(self) -> dict[str, Found]:
        """Third parties can wrap the hook, so with any of them it is called instead of reading the tables."""
        if self._has_third_parties:
            return _load(load_config(None).plugins)
        return {name: found for plugin in self._tables for name, found in self._table(plugin).items()}

    @cached_property
    def _from_directories(self) -> dict[str, Found]:
        """Loaded only if needed, so that an agent never imports the files of another cluster on this machine."""
        if self._all_directories == load_config(None).plugins.directories:
            return {}
        return _load(replace(self._config, directories=self._all_directories, disabled=(), on_contract_error="skip"))


def has_third_parties(directories: Sequence[str]) -> bool:
    """Return whether there is a plugin besides the built-in entry points, either installed or in a directory."""
    extend_path()
    return has_third_party_entry_points() or bool(find_files(directories))


def use_cluster_plugins(arguments: Sequence[str]) -> None:
    """Give a command the plugins that its data directory has from the cluster, unless its parent has chosen others."""
    path = _data_dir(arguments).cluster_plugins
    # Started by hand, these two may belong to another cluster than the default data directory.
    if {"manager", "hostagent"}.isdisjoint(arguments[:1]) and os.access(path, os.R_OK):
        os.environ.setdefault(FILE_VARIABLE, str(path.absolute()))


def _data_dir(arguments: Sequence[str]) -> DataDir:
    return DataDir(Path(next(reversed(_values(arguments, "--data-dir")), default_data_dir())))


def _read_table(plugin: str, table: str) -> dict[str, Found]:
    try:
        return {command.name: Found(plugin, command) for command in resolve_name(table)}
    except ModuleNotFoundError as error:
        from windlass.plugin.loading.installation import MISSING_FILES  # noqa: PLC0415 - imports importlib.metadata

        click.echo(f"warning: plugin {plugin}: {error}; {MISSING_FILES}", err=True)
        return {}


def _load(config: PluginsConfig) -> dict[str, Found]:
    """Load plugins.

    The loader imports logging and metrics, which would add a sixth to the start of `windlass status`.
    """
    from windlass.plugin import hookspecs  # noqa: PLC0415
    from windlass.plugin.loading.manager import PluginManager  # noqa: PLC0415

    manager = PluginManager(config)
    manager.load()
    commands = manager.drivers(hookspecs.register_commands).items()
    return {
        name: Found(command.owner, command.value, manager.records[command.owner].is_third_party)
        for name, command in commands
    }


def _values(arguments: Sequence[str], option: str) -> list[str]:
    leading, rest = split_leading_options(list(arguments))
    ends = ("--", "exec", "run") if "compose" in rest[:1] else ("--",)
    own = list(takewhile(lambda word: word not in ends, rest))  # what follows is another program's command line
    if "run" in own[:1]:
        own = [word for _, word in takewhile(lambda pair: not _begins_program(*pair), pairwise(own))]
    words = [
        part for word in leading + own for part in (word.split("=", 1) if word.startswith(f"{option}=") else [word])
    ]
    return [value for name, value in pairwise(words) if name == option]


def _begins_program(previous: str, word: str) -> bool:
    return word == "-m" or word.endswith(".py") or not (word.startswith("-") or previous.startswith("-"))
