"""What `up`, `join` and `restart` share: the configuration file's choices, checks, and supervision."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, nullcontext
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, TypeVar

import click
from click.core import ParameterSource

from windlass.cli.local.cluster import Cluster
from windlass.cli.local.command_lines import CLUSTER_CHOICES, WINDLASS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.ingress import ingress_urls, ingress_warnings
from windlass.cli.local.preflight import check_data_dir
from windlass.cli.local.processes import ProcessTable
from windlass.cli.local.processes.foreground import in_foreground
from windlass.config import PROCESS_SECTIONS, load_config
from windlass.errors import ConfigError, PluginError
from windlass.logs import silenced
from windlass.option_files import read_options
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import PluginState

F = TypeVar("F", bound=Callable[..., Any])


def supervision_options(function: F) -> F:
    """Add `--foreground` and `--no-restart`."""
    foreground = click.option(
        "--foreground",
        is_flag=True,
        help="Keep running, for an init system. SIGTERM or Ctrl-C stops Windlass's processes and leaves the pods running.",
    )
    no_restart = click.option("--no-restart", is_flag=True, help="Do not restart processes that exit. For debugging.")
    return foreground(no_restart(function))


@contextmanager
def supervised(data_dir: DataDir, *, foreground: bool, no_restart: bool) -> Iterator[ProcessTable]:
    """Yield the table in which to start processes. Once the block has succeeded, they are restarted when they exit."""
    if foreground and no_restart:
        raise click.UsageError("--foreground cannot be combined with --no-restart")
    if not data_dir.cluster_file.exists():
        check_data_dir(data_dir.root)
    processes = ProcessTable(data_dir.run, data_dir.logs)
    stop = (*WINDLASS, "down", "--keep-pods", "--data-dir", str(data_dir.root))
    with in_foreground(processes, stop) if foreground else nullcontext():
        yield processes
        if no_restart:
            for record in processes.all():
                processes.release(record.name)
        else:
            processes.keep_running()


def report_ingress(cluster: Cluster, data_dir: DataDir) -> bool:
    """Print where the ingress responds, and its problems. Return False if it is turned on and responds nowhere."""
    if not cluster.ingress:
        return True
    urls = ingress_urls(cluster, data_dir)
    for text in urls or ["not responding"]:
        click.echo(f"ingress: {text}")
    for warning in ingress_warnings(cluster, data_dir):
        click.echo(f"warning: {warning}", err=True)
    return bool(urls)


def process_commands(plugins: PluginManager) -> dict[str, click.Command]:
    """Return the commands that have a section in the configuration file. The agent's comes from its plugin."""
    found = {name: owned.value for name, owned in plugins.drivers(hookspecs.register_commands).items()}
    own = {name: resolve_name(f"windlass.cli.commands.servers.{name}:{name}") for name in ("apiserver", "manager")}
    return {name: command for name, command in (found | own).items() if name in PROCESS_SECTIONS}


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


def check_drivers(plugins: PluginManager, chosen: Mapping[str, str]) -> None:
    """Warn about failed plugins. Raises PluginError if the chosen `runtime` or `network` is not installed."""
    with silenced():
        runtimes = plugins.drivers(hookspecs.register_runtimes)
        networks = plugins.drivers(hookspecs.register_network_drivers)
        plugins.resolve_disabled()
    for record in plugins.records.values():
        if record.state is PluginState.FAILED:
            click.echo(f"warning: plugin {record.name} failed: {record.reason}", err=True)
    for mistake in plugins.mistakes():
        click.echo(f"warning: {mistake}", err=True)
    for option, installed in (("runtime", {"auto", *runtimes}), ("network", {"none", *networks})):
        if chosen[option] not in installed:
            choice = ", ".join(sorted(installed))
            raise PluginError(f"--{option} {chosen[option]}: no such {option} is installed; choose from {choice}")


def with_file_choices(context: click.Context) -> dict[str, Any]:
    """Return a command's parameters, plus the file's `CLUSTER_CHOICES` that are not on the command line.

    Call it after `load_checked_plugins`. Raises ConfigError if two sections disagree.
    """
    path, chosen = context.params["config_path"], dict[str, Any]()
    for section in load_config(path).processes.values():
        for key in section.keys() & CLUSTER_CHOICES:
            value = section[key]
            if key in ("cluster_cidr", "service_cidr"):
                value = tuple(value) if isinstance(value, list) else (value,)
            if chosen.setdefault(key, value) != value:
                raise ConfigError(f"{path}: two sections have different values for {key}; set it in one of them")
    for param in context.command.params:
        if param.name in chosen and context.get_parameter_source(param.name) is ParameterSource.COMMANDLINE:
            del chosen[param.name]
        elif param.name in chosen:
            try:
                chosen[param.name] = param.process_value(context, chosen[param.name])
            except click.BadParameter as error:
                raise ConfigError(f"{path}: {param.name}: {error.message}") from error
            context.set_parameter_source(param.name, ParameterSource.COMMANDLINE)
    return context.params | chosen
