"""A bootstrap token that lasts as long as the command."""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta

import click

from windlass import WindlassError
from windlass.commands import DataDir
from windlass_cluster.invitations import Invitation, create_invitation, delete_invitation

TTL_HOURS = 2
"""The token expires by itself if this process is killed."""


@contextmanager
def invitation(data_dir: DataDir, *, control_plane: bool) -> Iterator[Invitation]:
    """Create a token, and delete it after the block. Raises WindlassError."""
    ttl = timedelta(hours=TTL_HOURS)
    created = create_invitation(data_dir, ttl, "windlass machines add", control_plane=control_plane)
    try:
        yield created
    finally:
        try:
            delete_invitation(data_dir, created)
        except WindlassError as error:
            advice = f"run `windlass token delete {created.identifier}`"
            click.echo(f"warning: the token is valid for up to {TTL_HOURS}h more; {advice}: {error}", err=True)
