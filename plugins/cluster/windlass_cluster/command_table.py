"""The commands as `windlass --help` lists them, without importing the plugin."""

from windlass import CommandRegistration

JOIN_TOKENS_PATH = "/cluster.windlass.dev/join-tokens"
PORTABLE = frozenset({"token", "config", "images"})
"""The commands that do not need a cluster on this machine."""
FINISHING: dict[str, bool | tuple[str, ...]] = {
    **dict.fromkeys(("up", "down", "restart", "upgrade", "join", "convert", "demote", "remove", "service"), True),
    **dict.fromkeys(("hello", "backup", "restore", "recover", "encrypt-secrets", "reset-identity"), True),
    "token": ("create", "delete"),
    "images": ("import", "build", "push", "login", "delete"),
    "host": ("cut", "heal", "start", "stop"),
    "rotate-ca": ("start", "finish"),
}
"""The commands that change something; see `CommandRegistration.finishes`."""


def _command(name: str, target: str, summary: str) -> CommandRegistration:
    path = f"windlass_cluster.commands.{target}"
    needs_linux = name not in PORTABLE
    return CommandRegistration(name, path, summary, "cluster", needs_linux, FINISHING.get(name, False), priority=1)


COMMANDS = [
    _command("up", "up:up", "Start a cluster on this machine."),
    _command("down", "down:down", "Stop the cluster and remove its containers."),
    _command("restart", "restart:restart", "Restart Windlass's processes. Pods keep running."),
    _command("upgrade", "cluster_wide.upgrade:upgrade", "Upgrade Windlass on every machine. Pods keep running."),
    _command("status", "status:status", "Show the state of the cluster."),
    _command("doctor", "doctor:doctor", "Check this machine and the pod network."),
    _command("hello", "hello:hello", "Deploy three example web servers and call them."),
    _command("join", "join:join", "Add this machine to a cluster."),
    _command("convert", "growth:convert", "Move a running cluster from SQLite to ZooKeeper."),
    _command("demote", "growth:demote", "Turn this control plane into a worker."),
    _command("remove", "ensemble:remove", "Remove a machine from the cluster."),
    _command("token", "token:token", "Manage tokens for joining and for calling the API."),
    _command("images", "images_group:images", "Build, push, import and list images."),
    _command("service", "service:service", "Run the cluster or node as a systemd service."),
    _command("config", "config:config", "Inspect the configuration."),
    _command("host", "host:host", "Simulate failures of the hosts of `up --nodes N`."),
    _command("backup", "backup:backup", "Write a snapshot of the cluster to a file."),
    _command("restore", "restore:restore", "Restore a backup."),
    _command("recover", "ensemble:recover", "Continue after losing most control planes."),
    _command("rotate-ca", "rotate_ca:rotate_ca", "Replace the CA and all keys while the cluster runs."),
    _command("encrypt-secrets", "encryption:encrypt_secrets", "Encrypt the Secrets in an existing SQLite store."),
    _command("reset-identity", "restore:reset_identity", "Let the cluster switch to another CA or token key."),
]
"""In the order of `windlass --help`."""
