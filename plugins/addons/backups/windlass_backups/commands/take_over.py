"""`windlass volumes take-over`."""

import asyncio

import click

from windlass import Obj, WindlassError
from windlass.client import Client
from windlass.commands import Seconds
from windlass_backups.builtin_objects import condition_of
from windlass_backups.commands import session
from windlass_backups.lookups import items
from windlass_backups.names import REPOSITORIES
from windlass_backups.writers.home import read_writer, store_writer
from windlass_backups.writers.identity import CONDITION, DRILL, REPLACED


@click.command("take-over")
@click.option("--force", is_flag=True, help="Let a drill take over. What was turned off for it stays off.")
@click.option("--timeout", "timeout_seconds", type=Seconds(), default="5m", show_default=True, help="How long to wait.")
@session.connected
async def take_over(*, client: Client, force: bool, timeout_seconds: float) -> None:
    """Let a restored cluster write and delete backups in place of the original.

    If the original still runs or returns, it stops doing so.
    """
    await take_over_repositories(client, timeout_seconds, force=force)


async def take_over_repositories(client: Client, timeout_seconds: float, *, force: bool = False) -> None:
    """Make the cluster a new writer unless it writes already, and wait for its repositories. Raises WindlassError."""
    writer = await read_writer(client)
    if writer.standby == DRILL and not force:
        raise WindlassError(
            "this cluster is a drill, whose Jobs, certificates, load balancer and egress are turned off. "
            "Restore it again without --drill, or pass --force"
        )
    repositories = await items(client, REPOSITORIES)
    if writer.standby or any(condition_of(found, CONDITION).get("reason") == REPLACED for found in repositories):
        await store_writer(client, writer.successor())
    else:
        click.echo("this cluster is not on standby, and no other has replaced it", err=True)
    failures = []
    for repository in repositories:
        name = repository["metadata"]["name"]
        try:
            async with asyncio.timeout(timeout_seconds):
                current = await session.Follower(client, REPOSITORIES, repository, None).until(_is_writable)
        except TimeoutError:
            raise WindlassError(f"backuprepository/{name} is not taken over yet; see `windlass status`") from None
        ready = condition_of(current, "Ready")
        if ready.get("status") == "False":
            failures.append(f"backuprepository/{name} is taken over once it can be opened: {ready['message']}")
        else:
            click.echo(f"backuprepository/{name}: this cluster writes its backups")
    if failures:
        raise WindlassError("\n".join(failures))


async def _is_writable(repository: Obj) -> bool:
    return condition_of(repository, CONDITION).get("status") == "True"
