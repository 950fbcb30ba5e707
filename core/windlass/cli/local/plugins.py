"""Load and check the plugins before a command starts or stops anything."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass.cli.local.output import warn
from windlass.cli.process_commands import process_commands
from windlass.config import load_config
from windlass.config.option_files import read_options
from windlass.errors import ConfigError
from windlass.logs import silenced
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import PluginState


def load_checked_plugins(config_path: Path | None, inherited: Mapping[str, Any] | None = None) -> PluginManager:
    """Load the plugins and validate the whole configuration file, before anything is started or stopped."""
    config = load_config(config_path, inherited)
    plugins = PluginManager(config.plugins)
    with silenced():
        plugins.load()
        plugins.check()
        commands = process_commands(plugins) if config.processes else {}
    for name, command in commands.items():
        if "data_dir" in read_options(command, config_path):
            raise ConfigError(f"{config_path}: {name}.data_dir cannot be used with this command; pass --data-dir")
    return plugins


def warn_about_plugins(plugins: PluginManager) -> None:
    """Warn about failed plugins, and about names in the configuration that match nothing."""
    with silenced():
        plugins.resolve_disabled()
    for record in plugins.records.values():
        if record.state is PluginState.FAILED:
            warn(f"plugin {record.name} failed: {record.reason}")
        for warning in record.warnings:
            warn(f"{record.title}: {warning}")
    for mistake in plugins.mistakes():
        warn(mistake)
