"""Core's own commands. Like those of the built-in plugins, each is imported when it is first used."""

from pkgutil import resolve_name

import click

from windlass.plugin.registration import CommandGroup, CommandRegistration

Command = click.Command | CommandRegistration


def _own(group: CommandGroup, name: str, module: str, summary: str) -> dict[str, CommandRegistration]:
    return {name: CommandRegistration(name, f"windlass.cli.commands.{module}:{name}", summary, group)}


OWN_COMMANDS = {
    **_own("applications", "apply", "apply", "Create or update the objects in manifest files."),
    **_own("cluster", "kubeconfig", "kubeconfig", "Find the administrator's kubeconfig, or merge it into yours."),
    **_own("cluster", "version", "version", "Print the version."),
    **_own("plugins", "plugins", "plugins", "List, check, create, install and uninstall plugins."),
    **_own("daemons", "apiserver", "servers.apiserver", "Run the API server."),
    **_own("daemons", "manager", "servers.manager", "Run the controllers and the scheduler."),
}
FALLBACK_COMMANDS = {
    **_own("applications", "delete", "delete", "Delete objects, by name or as manifest files list them."),
    **_own("applications", "get", "get", "List objects of any kind."),
}
"""Basic commands for core alone. Each gives way to a built-in plugin's command of its name, even to a blocked one."""


def resolve(command: Command) -> click.Command:
    """Import the command that a registration names. Any other command is returned as it is."""
    found: click.Command = resolve_name(command.target) if isinstance(command, CommandRegistration) else command
    return found
