"""The group `windlass volumes`."""

from typing import Any

import click

from windlass import NotFoundError
from windlass_backups.commands.backup import backup
from windlass_backups.commands.listing import list_
from windlass_backups.commands.move import discard, move
from windlass_backups.commands.repository import repository
from windlass_backups.commands.restore import restore
from windlass_backups.commands.restore_cluster import restore_cluster
from windlass_backups.commands.take_over import take_over

NOT_SERVED = "the server could not find the requested resource"
"""The message of every Kubernetes API server for an unknown kind. That of a missing object has its name."""


class _Volumes(click.Group):
    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except NotFoundError as error:
            if str(error) != NOT_SERVED:
                raise
            advice = "`windlass plugins list` shows why it is not loaded"
            raise NotFoundError(f"the cluster does not have the plugin windlass-backups; {advice}") from error


@click.group(cls=_Volumes, commands=[repository, backup, list_, restore, restore_cluster, take_over, move, discard])
def volumes() -> None:
    """Back up, restore and move the volumes of PersistentVolumeClaims."""
