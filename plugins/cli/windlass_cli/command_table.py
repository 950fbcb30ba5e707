"""The commands for applications, in the order of `windlass --help`, which imports this module and no command."""

from windlass import CommandRegistration

FINISHING: dict[str, bool | tuple[str, ...]] = {
    **dict.fromkeys(("create", "delete", "rollback", "scale"), True),
    "rollout": ("pause", "resume", "restart", "undo"),
}
"""The commands for applications that change something; see `CommandRegistration.finishes`."""
PRIORITIES = dict.fromkeys(("create", "delete", "diff"), 1)
"""The commands that follow `apply` at the top of `windlass --help`."""


def _application_command(name: str, path: str, summary: str) -> CommandRegistration:
    finishes = FINISHING.get(name, False)
    return CommandRegistration(name, path, summary, "applications", finishes=finishes, priority=PRIORITIES.get(name, 0))


def _command(name: str, target: str, summary: str) -> CommandRegistration:
    return _application_command(name, f"windlass_cli.commands.{target}", summary)


def _node_command(name: str, target: str, summary: str) -> CommandRegistration:
    return CommandRegistration(name, f"windlass_cli.commands.{target}", summary, "cluster", finishes=True)


def _core_command(name: str, summary: str) -> CommandRegistration:
    """Register a command that core also offers alone, so that it is blocked and disabled like the others."""
    return _application_command(name, f"windlass.cli.commands.{name}:{name}", summary)


COMMANDS = [
    _command("create", "create:create", "Create a Secret, a ConfigMap or a namespace."),
    _core_command("delete", "Delete objects, by name or as manifest files list them."),
    _command("diff", "diff:diff", "Show what applying manifest files would change."),
    _core_command("get", "List objects of any kind."),
    _command("describe", "describe:describe", "Show objects in detail, with their events."),
    _command("logs", "logs:logs", "Print the logs of a pod, or of all pods of a workload."),
    _command("exec", "exec:exec_", "Run a command in a container."),
    _command("port-forward", "port_forward:port_forward", "Forward local ports to a pod, Service or workload."),
    _command("scale", "scale:scale", "Set the number of pods of a workload."),
    _command("rollout", "rollout:rollout", "Wait for, list, undo or restart rollouts."),
    _command("releases", "releases:releases", "List the releases of an application, or of all."),
    _command("rollback", "rollback:rollback", "Return an application to an earlier release."),
    _command("top", "top:top", "Show the CPU and memory usage of pods or nodes, or devices."),
    _node_command("drain", "drain:drain", "Cordon a node and evict its pods."),
    _node_command("cordon", "cordon:cordon", "Stop scheduling new pods on a node."),
    _node_command("uncordon", "cordon:uncordon", "Schedule pods on a node again."),
    _node_command("fence", "fence:fence", "Declare a lost node out of service."),
    _node_command("unfence", "fence:unfence", "Return a fenced node to service."),
    _node_command("abandon-writes", "abandon_writes:abandon_writes", "Give up the files that a node cannot upload."),
]
