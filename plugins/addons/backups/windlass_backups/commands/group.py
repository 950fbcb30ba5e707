"""The group `windlass volumes`."""

import click

from windlass_backups.commands.backup import backup
from windlass_backups.commands.listing import list_
from windlass_backups.commands.move import discard, move
from windlass_backups.commands.repository import repository
from windlass_backups.commands.restore import restore
from windlass_backups.commands.restore_cluster import restore_cluster
from windlass_backups.commands.take_over import take_over


@click.group(commands=[repository, backup, list_, restore, restore_cluster, take_over, move, discard])
def volumes() -> None:
    """Back up, restore and move the volumes of PersistentVolumeClaims."""
