"""The options and lookups that a plugin's command shares with the built-in commands; see `register_commands`."""

import functools
import inspect
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from windlass import lazy_names
from windlass.cli.alignment import align_rows
from windlass.cli.connection import Connection, Seconds, connect, connection_of, kubeconfig_options
from windlass.cli.disconnects import finishing, is_disconnected
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.recall import recall_plugins
from windlass.cli.options import config_option, data_dir_option, log_level_option, plugins_dir_option
from windlass.cli.terminal import echo_styled, unfiltered_output
from windlass.config import load_config
from windlass.errors import PluginError
from windlass.signatures import signature_of

if TYPE_CHECKING:
    from windlass.cli.commit import commit_of
    from windlass.cli.manifest_files import read_files
    from windlass.cli.preparing import prepare_objects
    from windlass.cli.questions import confirm, is_interactive, prompt_secret
    from windlass.cli.results import show_results
    from windlass.cli.submission import read_submission, submission_options
    from windlass.cli.toolkit.command import ScopedCommand, all_namespaces_option, scoped_command
    from windlass.cli.toolkit.completion import complete_targets
    from windlass.cli.toolkit.scope import Scope
    from windlass.cli.toolkit.tables import Columns
    from windlass.cli.toolkit.targets import Target, parse_targets
    from windlass.plugin.loading.manager import PluginManager

__all__ = [
    "Columns",
    "Connection",
    "DataDir",
    "PluginManager",
    "Scope",
    "ScopedCommand",
    "Seconds",
    "Target",
    "align_rows",
    "all_namespaces_option",
    "commit_of",
    "complete_targets",
    "config_option",
    "confirm",
    "connection_of",
    "data_dir_option",
    "echo_styled",
    "finishing",
    "is_disconnected",
    "is_interactive",
    "kubeconfig_options",
    "load_plugins",
    "log_level_option",
    "parse_targets",
    "plugin_options",
    "prepare_objects",
    "prompt_secret",
    "read_files",
    "read_submission",
    "scoped_command",
    "show_results",
    "submission_options",
    "unfiltered_output",
]
# Few commands need all of these. The plugin loader alone would add a quarter to the start of one that calls the API.
_MODULES = {
    "cli.commit": "commit_of",
    "cli.manifest_files": "read_files",
    "cli.preparing": "prepare_objects",
    "cli.questions": "confirm is_interactive prompt_secret",
    "cli.results": "show_results",
    "cli.submission": "read_submission submission_options",
    "cli.toolkit.command": "ScopedCommand all_namespaces_option scoped_command",
    "cli.toolkit.completion": "complete_targets",
    "cli.toolkit.scope": "Scope",
    "cli.toolkit.tables": "Columns",
    "cli.toolkit.targets": "Target parse_targets",
    "plugin.loading.manager": "PluginManager",
}

if not TYPE_CHECKING:  # mypy would accept any name
    __getattr__, __dir__ = lazy_names.module_hooks(globals(), _MODULES)


def load_plugins(data_dir: DataDir, config_path: Path | None = None) -> PluginManager:
    """Load the plugins of the cluster in `data_dir`, with its configuration file unless `config_path` is given."""
    from windlass.plugin.loading.manager import PluginManager  # noqa: PLC0415 - see `_MODULES`

    plugins = PluginManager(load_config(recall_plugins(data_dir, config_path)).plugins)
    plugins.load()
    return plugins


def plugin_options(plugin: str, *, light: bool = False) -> Callable[[Callable[..., Any]], Callable[..., None]]:
    """Pass a command of the named plugin those of these arguments that it declares, and add their options.

    - `client`: a `Client`, which is closed afterwards. The command must be `async def`.
    - `connection`: the chosen kubeconfig, as a `Connection`.
    - `config`: the plugin's validated configuration section.
    - `plugins`: the loaded plugins, as a `PluginManager`.
    - `data_dir`: the local cluster's `DataDir`.

    With `light`, the client is that of `Connection.run_light`, and the command starts faster.
    """

    def decorate(command: Callable[..., Any]) -> Callable[..., None]:
        wanted = signature_of(command).parameters.keys()
        if ("client" in wanted) != inspect.iscoroutinefunction(command):
            raise PluginError(f"command {command.__name__} must be `async def` if and only if it takes `client`")
        connects = wanted & {"client", "connection"}
        configures = wanted & {"config", "plugins"}

        @functools.wraps(command)
        def run(data_dir: DataDir, **arguments: Any) -> None:
            offered: dict[str, Any] = {"data_dir": data_dir}
            if connects:
                offered["connection"] = connect(data_dir, arguments.pop("kubeconfig"), arguments.pop("context"))
            if configures:
                offered["plugins"] = plugins = load_plugins(data_dir, arguments.pop("config_path"))
                if plugin not in plugins.records:
                    raise PluginError(f"plugin_options({plugin!r}): no such plugin; `windlass plugins list` shows all")
                offered["config"] = plugins.section(plugin)
            call = functools.partial(command, **arguments, **{name: offered[name] for name in wanted & offered.keys()})
            if "client" in wanted:
                run_with_client = offered["connection"].run_light if light else offered["connection"].run
                run_with_client(lambda client: call(client=client))
            else:
                call()

        decorated: Callable[..., None] = data_dir_option(run)
        decorated = config_option(decorated) if configures else plugins_dir_option(decorated)
        return kubeconfig_options(decorated) if connects else decorated

    return decorate
