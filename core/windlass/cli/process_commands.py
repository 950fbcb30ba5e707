"""The commands that run Windlass's servers."""

from pkgutil import resolve_name

import click

from windlass.config import PROCESS_SECTIONS
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager


def process_commands(plugins: PluginManager) -> dict[str, click.Command]:
    """Return the commands that have a section in the configuration file. The agent's comes from its plugin."""
    found = {name: owned.value for name, owned in plugins.drivers(hookspecs.register_commands).items()}
    own = {name: resolve_name(f"windlass.cli.commands.servers.{name}:{name}") for name in ("apiserver", "manager")}
    return {name: command for name, command in (found | own).items() if name in PROCESS_SECTIONS}
