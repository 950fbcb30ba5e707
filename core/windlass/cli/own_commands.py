"""Core's own commands. Like those of the built-in plugins, each is imported when it is first used."""

from pkgutil import resolve_name

import click

from windlass.gc_tuning import seldom_collecting
from windlass.plugin.registration import CommandGroup, CommandRegistration

Command = click.Command | CommandRegistration
FINISHING: dict[str, bool | tuple[str, ...]] = {
    **dict.fromkeys(("apply", "delete", "up", "down", "restart"), True),
    "plugins": ("install", "uninstall", "new"),
}
PRIORITIES = {"apply": 2, "delete": 1}


def _own(group: CommandGroup, name: str, module: str, summary: str) -> dict[str, CommandRegistration]:
    target = f"windlass.cli.commands.{module}:{name}"
    needs_linux = module == "control_plane"
    finishes = FINISHING.get(name, False)
    priority = PRIORITIES.get(name, 0)
    return {name: CommandRegistration(name, target, summary, group, needs_linux, finishes, priority)}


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
    **_own("cluster", "up", "control_plane", "Start the API server and the manager on this machine."),
    **_own("cluster", "down", "control_plane", "Stop the API server and the manager."),
    **_own("cluster", "restart", "control_plane", "Restart them with a changed configuration or new plugins."),
    **_own("cluster", "status", "control_plane", "Show the state of the cluster."),
}
"""Basic commands for core alone. Each gives way to a built-in plugin's command of its name, even to a blocked one."""


@seldom_collecting()
def resolve(command: Command) -> click.Command:
    """Import the command that a registration names. Any other command is returned as it is."""
    found: click.Command = resolve_name(command.target) if isinstance(command, CommandRegistration) else command
    return found
