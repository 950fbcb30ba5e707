"""The commands as `windlass --help` lists them, without importing the plugin."""

from windlass import CommandRegistration

PATH = "/scheduling.windlass.dev/queues"
COMMANDS = [
    CommandRegistration(
        "queues", "windlass_queues.commands:queues", "Show the Queues, your place and the free GPUs.", "applications"
    )
]
