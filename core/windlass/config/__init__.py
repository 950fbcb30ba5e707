"""The configuration file: TOML, one section per part, validated where the part lives.

[hostagent]                     # options of `windlass hostagent`; also [apiserver] and [manager]
max_pods = 200

[plugins]
required = ["windlass-runtime-docker"]
allowed = ["my-plugin"]         # third-party plugins; leave out to allow all, [] allows none

[plugins.config.my-plugin]      # validated by the schema that my-plugin brings
colour = "green"
"""

import json
import os
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from windlass.config.cluster_plugins import own_node, read_entries
from windlass.config.text import paste_hint, read_text
from windlass.errors import ConfigError

PROCESS_SECTIONS = ("apiserver", "manager", "hostagent")
SECTIONS = frozenset({"plugins", *PROCESS_SECTIONS})
PLUGINS_DIRECTORY = "/etc/windlass/plugins.d"
PLUGINS_VARIABLE = "WINDLASS_PLUGINS_DIR"
"""More directories of one-file plugins, written as PATH is.

`--plugins-dir` sets it, so that child processes have it.
"""
INHERITED_VARIABLE = "WINDLASS_INHERITED_CONFIG"
"""The JSON file in which `windlass join` keeps the sections that it took from the cluster."""


@dataclass(frozen=True, slots=True)
class PluginsConfig:
    """The section `[plugins]`. The metadata of its fields is shown in docs/reference/configuration.md."""

    required: tuple[str, ...] = field(
        default=(), metadata={"description": "Plugins without which a process does not start."}
    )
    blocked: tuple[str, ...] = field(
        default=(), metadata={"description": "Built-in or third-party plugins that are not loaded."}
    )
    allowed: tuple[str, ...] | None = field(
        default=None,
        metadata={
            "description": (
                "Third-party plugins that may be loaded. `[]` allows none. Built-in plugins are not affected."
            ),
            "default": "all",
        },
    )
    built_in: tuple[str, ...] | None = field(
        default=None,
        metadata={
            "description": (
                "Built-in plugins that are loaded besides the essential ones. `[]` gives a minimal API server."
            ),
            "default": "all",
        },
    )
    on_contract_error: str = field(
        default="fail",
        metadata={
            "description": (
                "What happens if a plugin has an unknown hook, a wrong signature, "
                "a duplicate name or an unsupported version."
            )
        },
    )
    deadline_seconds: float = field(
        default=10.0,
        metadata={
            "description": (
                "Timeout for importing a third-party plugin and for each hook call, not counting waits for a CPU."
            )
        },
    )
    config: Mapping[str, Mapping[str, Any]] = field(
        default_factory=dict,
        metadata={"description": "The plugins' own sections, `[plugins.config.NAME]`.", "default": "none"},
    )
    directories: tuple[str, ...] = field(
        default=(),
        metadata={"description": "Directories of single-file plugins, in addition to `/etc/windlass/plugins.d`."},
    )
    disabled: tuple[str, ...] = field(
        default=(), metadata={"description": "Single registrations that are not used, such as `controllers/job`."}
    )
    slow_seconds: float = field(
        default=30.0,
        metadata={"description": "Time after which a third-party handler or driver call is reported. It continues."},
    )
    interrupt_seconds: float = field(
        default=50.0,
        metadata={"description": "Time after which third-party code that blocks a process is interrupted. 0 is never."},
    )


@dataclass(frozen=True, slots=True)
class Config:
    """The whole file, parsed. `processes` has the sections of command-line options, which their commands validate."""

    plugins: PluginsConfig = field(default_factory=PluginsConfig)
    processes: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)


def is_string_list(value: Any) -> bool:
    """Return whether a parsed value is a list of strings."""
    return isinstance(value, list) and all(isinstance(item, str) for item in value)


_PLUGIN_NAMES = (is_string_list, "a list of plugin names")
_SECONDS = (lambda value: type(value) in (int, float) and value > 0, "a positive number, without quotes")
_PLUGINS_KEYS: Mapping[str, tuple[Callable[[Any], bool], str]] = {
    "required": _PLUGIN_NAMES,
    "blocked": _PLUGIN_NAMES,
    "allowed": _PLUGIN_NAMES,
    "built_in": _PLUGIN_NAMES,
    "on_contract_error": (lambda value: value in ("fail", "skip"), '"fail" or "skip"'),
    "deadline_seconds": _SECONDS,
    "slow_seconds": _SECONDS,
    "interrupt_seconds": (lambda value: type(value) in (int, float) and value >= 0, "0 or more, without quotes"),
    "config": (lambda value: isinstance(value, dict), "a table: write [plugins.config.NAME]"),
    "directories": (is_string_list, "a list of directories"),
    "disabled": (is_string_list, "a list of registration names"),
}
"""For each field of PluginsConfig, the test of a value and the description of a valid one."""


def load_config(path: Path | None, inherited: Mapping[str, Mapping[str, Any]] | None = None) -> Config:
    """Read a configuration file; None gives the defaults. Raises ConfigError naming the file and the key.

    The file overrides single keys of the plugins' `inherited` sections, by default those of a joined machine,
    and of the sections that came with the cluster's plugins.
    """
    config = _read_config(path)
    inherited = _read_inherited() if inherited is None else inherited
    plugins = _with_defaults(config.plugins, inherited)
    for entry in read_entries():
        names = entry["entry_points"]
        permitted = [name for name in names if plugins.allowed is None or name in plugins.allowed]
        if own_node() in entry["skipped_nodes"]:
            plugins = replace(plugins, blocked=(*plugins.blocked, *names))
        if set(permitted) - set(plugins.blocked):  # the section of a plugin that is not loaded would be unknown
            plugins = _with_defaults(plugins, entry["config"])
    return replace(config, plugins=plugins)


def _with_defaults(plugins: PluginsConfig, sections: Mapping[str, Mapping[str, Any]]) -> PluginsConfig:
    merged = {name: {**values, **plugins.config.get(name, {})} for name, values in sections.items()}
    return replace(plugins, config={**plugins.config, **merged})


def _read_inherited() -> Mapping[str, Mapping[str, Any]]:
    path = os.environ.get(INHERITED_VARIABLE)
    if not path:
        return {}
    try:
        return {name: dict(values) for name, values in json.loads(Path(path).read_bytes()).items()}
    except (OSError, ValueError, TypeError, AttributeError) as error:
        raise ConfigError(f"{path}: cannot read the cluster's settings ({error}); run `windlass join` again") from error


def _read_config(path: Path | None) -> Config:
    if path is None:
        return Config(PluginsConfig(directories=_directories()))
    if not os.access(path, os.F_OK):
        raise ConfigError(f"{path}: no such configuration file; leave --config out to use the defaults")
    import tomllib  # noqa: PLC0415 - every command imports this module, and most read no file

    text = read_text(path, "configuration file")
    try:
        raw = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        line = re.search(r"at line (\d+)", str(error))
        hint = paste_hint(text, int(line[1])) if line else ""
        raise ConfigError(f"{path}: not valid TOML: {error}{hint}") from error
    if unknown := sorted(set(raw) - SECTIONS):
        name = unknown[0]
        if not isinstance(raw[name], dict):
            raise ConfigError(f"{path}: key {name} is outside any section; put it under [plugins]")
        raise ConfigError(f"{path}: unknown section [{name}]; known: {', '.join(sorted(SECTIONS))}")
    processes = {name: raw[name] for name in PROCESS_SECTIONS if name in raw}
    for name, section in processes.items():
        if not isinstance(section, dict):
            raise ConfigError(f"{path}: {name} must be a table: write [{name}]")
    return Config(_plugins_config(raw.get("plugins", {}), path), processes)


def _plugins_config(raw: Any, path: Path) -> PluginsConfig:
    if not isinstance(raw, dict):
        raise ConfigError(f"{path}: plugins must be a table: write [plugins]")
    for key, value in raw.items():
        if key not in _PLUGINS_KEYS:
            raise ConfigError(f"{path}: unknown key plugins.{key}; known: {', '.join(_PLUGINS_KEYS)}")
        is_valid, expected = _PLUGINS_KEYS[key]
        if not is_valid(value):
            raise ConfigError(f"{path}: plugins.{key} must be {expected}; found {value!r}")
    for name, section in raw.get("config", {}).items():
        if not isinstance(section, dict):
            raise ConfigError(
                f"{path}: plugins.config.{name} must be a table: put settings under [plugins.config.NAME]"
            )
    values: dict[str, Any] = {key: tuple(value) if isinstance(value, list) else value for key, value in raw.items()}
    values["directories"] = (*_directories(), *values.get("directories", ()))
    return PluginsConfig(**values)


def _directories() -> tuple[str, ...]:
    """Return where one-file plugins are looked for, whatever the configuration says."""
    listed = os.environ.get(PLUGINS_VARIABLE, "").split(os.pathsep)
    return tuple(directory for directory in (PLUGINS_DIRECTORY, *listed) if directory)
