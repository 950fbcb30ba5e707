"""The group `windlass volumes`."""

from pkgutil import resolve_name
from typing import Any

import click

from windlass import NotFoundError

COMMANDS = {
    "backup": "backup:backup",
    "discard": "move:discard",
    "list": "listing:list_",
    "move": "move:move",
    "repository": "repository:repository",
    "restore": "restore:restore",
    "restore-cluster": "restore_cluster:restore_cluster",
    "take-over": "take_over:take_over",
}
"""Only the command that is run is imported."""
NOT_SERVED = "the server could not find the requested resource"
"""The message of every Kubernetes API server for an unknown kind. That of a missing object has its name."""


class _Volumes(click.Group):
    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        needed = [cmd_name] if cmd_name in COMMANDS else COMMANDS  # click suggests only those that were added
        for name in needed:
            self.add_command(resolve_name(f"{__package__}.{COMMANDS[name]}"))
        return super().get_command(ctx, cmd_name)

    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except NotFoundError as error:
            if str(error) != NOT_SERVED:
                raise
            advice = "`windlass plugins list` shows why it is not loaded"
            raise NotFoundError(f"the cluster does not have the plugin windlass-backups; {advice}") from error


@click.group(cls=_Volumes)
def volumes() -> None:
    """Back up, restore and move the volumes of PersistentVolumeClaims."""
