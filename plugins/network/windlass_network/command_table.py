"""The command as `windlass --help` lists it, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration("ingress", "windlass_network.ingress.plugin:ingress", "Run the ingress controller.", "daemons"),
]
