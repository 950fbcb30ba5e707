"""`windlass config`."""

import re
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any

import click
import tomli_w

from windlass.cli.local.cluster import LOOPBACK
from windlass.cli.local.command_lines import (
    WINDLASS,
    Options,
    apiserver_options,
    arguments,
    command_line,
    manager_options,
)
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.plugins import load_checked_plugins
from windlass.cli.local.recall import recall_plugins
from windlass.cli.options import config_option, data_dir_option
from windlass.cli.process_commands import process_commands
from windlass.config import PROCESS_SECTIONS
from windlass.config.option_files import file_options
from windlass.logs import silenced
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import PluginState
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.up import choose_cluster, up
from windlass_cluster.lifecycle.members import members, runtime_endpoint
from windlass_cluster.planning.command_lines import agent_options
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable

URL_PASSWORD = re.compile(r"(://[^/:@]*:)[^/@]*@")


@click.group()
def config() -> None:
    """Inspect the configuration."""


@config.command()
@data_dir_option
@config_option
def show(data_dir: DataDir, config_path: Path | None) -> None:
    """Print the effective configuration as TOML: the defaults, the file, and the options that `up` or `join` adds.

    These are the values of the next start. A key that is missing has no value, or one that its plugin chooses.
    """
    path = recall_plugins(data_dir, config_path)
    plugins = load_checked_plugins(path)
    cluster = _next_cluster(data_dir, path, plugins)
    planned = _planned_options(cluster, data_dir, plugins) if cluster else {name: {} for name in PROCESS_SECTIONS}
    with silenced():
        commands = process_commands(plugins)
        settings = _plugin_settings(plugins)
    shown = {name: _effective(commands[name], options, path) for name, options in planned.items() if name in commands}
    click.echo(f"# Configuration file: {ascii(str(path))[1:-1] if path else 'none'}\n")
    click.echo(tomli_w.dumps(_plain({**shown, "plugins": settings})), nl=False)


def _next_cluster(data_dir: DataDir, path: Path | None, plugins: PluginManager) -> Cluster | None:
    """Return the cluster as `up` would start it, or None if there is none yet. Raises ConfigError as `up` would."""
    known = Cluster.load(data_dir)
    if known is None:
        return None
    processes = ProcessTable(data_dir.run, data_dir.logs)
    with up.make_context("up", arguments({"data_dir": data_dir.root, "config": path})) as context:
        return choose_cluster(context, known, processes, Drivers(plugins, data_dir))


def _planned_options(cluster: Cluster, data_dir: DataDir, plugins: PluginManager) -> dict[str, Options]:
    """Return the options of each process. Of simulated hosts, the first one is shown."""
    agent = {}
    if cluster.has_agents:
        member = members(cluster, data_dir)[0]
        endpoint = runtime_endpoint(cluster, member, Drivers(plugins, data_dir))
        running = agent_options(cluster, data_dir, member.name, endpoint)
        agent["hostagent"] = member.options(cluster, data_dir) | running
    if cluster.joined:
        return agent
    addresses = [cluster.address, cluster.own_address]
    if not cluster.nodes:
        addresses.append(LOOPBACK)
    return {
        "apiserver": apiserver_options(cluster, data_dir, list(dict.fromkeys(addresses))),
        "manager": manager_options(cluster, data_dir),
        **agent,
    }


def _effective(command: click.Command, options: Options, path: Path | None) -> dict[str, Any]:
    """Parse the command line that the process would get, as the process does."""
    line = command_line(str(command.name), options, str(path or ""))[len(WINDLASS) + 1 :]
    required = [option for option in file_options(command).values() if option.required]
    context = command.make_context(command.name, line, default_map={str(option.name): "" for option in required})
    values = {key: context.params[str(option.name)] for key, option in file_options(command).items()}
    return {key: value for key, value in values.items() if value != Path()}


def _plugin_settings(plugins: PluginManager) -> dict[str, Any]:
    loaded = (name for name, record in plugins.records.items() if record.state is PluginState.LOADED)
    sections = {}
    for name in loaded:
        section = plugins.section(name)
        if section:
            sections[name] = section
    return {**asdict(plugins.config), "config": sections}


def _plain(value: Any) -> Any:
    """Return a value in TOML's types, without passwords in URLs."""
    if isinstance(value, Mapping):
        return {str(key): _plain(item) for key, item in value.items() if item is not None}
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    if isinstance(value, bool | int | float):
        return value
    return URL_PASSWORD.sub(r"\1***@", str(value.root if isinstance(value, DataDir) else value))
