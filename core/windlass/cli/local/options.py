"""Check the options of `windlass up`, and combine them with the configuration file."""

import ipaddress
from typing import Any

import click
from click.core import ParameterSource

from windlass.cli.local.command_lines import CLUSTER_CHOICES
from windlass.cli.local.preflight import AUTO
from windlass.config import load_config
from windlass.errors import ConfigError
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager


def check_address(_ctx: click.Context, _param: click.Parameter, value: str) -> str:
    """Reject a value of --node-ip that is not an IP address."""
    try:
        return value if value in ("", AUTO) else str(ipaddress.ip_address(value))
    except ValueError:
        raise click.BadParameter(f"{value!r} is not an IP address") from None


def check_store_url(plugins: PluginManager, url: str) -> None:
    """Reject a value of --store that no installed store accepts."""
    installed = plugins.drivers(hookspecs.register_stores)
    scheme, _, rest = url.partition("://")
    if scheme not in installed or (scheme in ("sqlite", "memory") and rest) or url == "zookeeper://":
        raise click.BadParameter(
            "expected sqlite, memory, zookeeper, zookeeper://host:port[,host:port...][/chroot], "
            f"or a plugin's SCHEME://...; installed: {', '.join(sorted(installed))}",
            param_hint="'--store'",
        )


def with_file_choices(context: click.Context) -> dict[str, Any]:
    """Return a command's parameters, plus the file's `CLUSTER_CHOICES` that are not on the command line.

    Call it after `load_checked_plugins`. Raises ConfigError if two sections disagree.
    """
    path = context.params["config_path"]
    chosen = dict[str, Any]()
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
