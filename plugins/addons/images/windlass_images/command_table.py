"""The subcommands that this plugin adds to `windlass images`."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "images build", "windlass_images.building.command:build", "Build an image of a Python project."
    ),
    CommandRegistration("images push", "windlass_images.commands:push", "Push a local image to the cluster."),
    CommandRegistration("images promote", "windlass_images.promoting:promote", "Copy an image to another namespace."),
    CommandRegistration("images login", "windlass_images.login:login", "Log the local Docker in to the cluster."),
    CommandRegistration("images delete", "windlass_images.commands:delete", "Delete pushed images."),
]
