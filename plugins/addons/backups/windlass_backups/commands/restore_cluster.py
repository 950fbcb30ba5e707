"""`windlass volumes restore-cluster`."""

import asyncio
import os
import shlex
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from windlass.client import Client, load_kubeconfig
from windlass.commands import DataDir, Seconds, data_dir_option
from windlass.errors import BackupError
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass_backups.cluster.snapshots import PASSPHRASE_VARIABLE, WINDLASS
from windlass_backups.commands.credentials import credential_options
from windlass_backups.commands.drill_egress import apply_limit, describe_limit, parse_limit
from windlass_backups.commands.take_over import take_over_repositories
from windlass_backups.restic.locations import PASSWORD
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_backups.writers.home import read_writer
from windlass_backups.writers.identity import DRILL, EXPLANATIONS, STANDBY

if TYPE_CHECKING:
    from windlass_backups.cluster.preparing import Prepared, Target
    from windlass_kinds.objects.egress import EgressLimit

STEP_SECONDS = 3600
INCOMPLETE = "the cluster runs, but not everything came back"
BEGUN = "restore-cluster.begun"
"""A file in the data directory. It shows that the cluster there is a partial restore, which may be overwritten."""
STORE_RESTORED = "restore-cluster.stored"
"""A file in the data directory. It keeps a repeated command from restoring the store again, and marks a drill."""
LOSSES = "restore-cluster.losses"
"""A file in the data directory, with the plan's losses. A repeated command makes no plan, but must report them."""


@click.command("restore-cluster")
@click.argument("url")
@click.argument("up_options", nargs=-1, metavar="[-- OPTIONS_OF_UP]")
@credential_options
@click.option("--drill", is_flag=True, help="Rehearse beside the original.")
@click.option(
    "--allow-egress",
    "allowed_egress",
    multiple=True,
    metavar="RANGE|all",
    help="Let a drill's pods reach this IP range, or everything. Repeatable.  [default: nothing]",
)
@click.option("--dry-run", is_flag=True, help="Print the plan, and change nothing.")
@click.option(
    "--strict/--allow-partial",
    default=True,
    help="Fail unless every image, claim and workload comes back, or only warn.  [default: strict]",
)
@click.option("--take-over", is_flag=True, help="Then write backups in place of the original, which is gone for good.")
@click.option("--ignore-unreadable", is_flag=True, help="Continue if the repository has snapshots that cannot be read.")
@click.option(
    "--keep-node",
    "kept_nodes",
    multiple=True,
    metavar="NAME",
    help="Let this node's workloads wait for it. Repeatable.",
)
@click.option("--snapshot", default="", metavar="ID", help="The cluster's backup.  [default: the latest]")
@click.option("--store", type=click.Choice(["sqlite", "zookeeper"]), help="The store.  [default: the former one]")
@click.option(
    "--timeout", "timeout_seconds", type=Seconds(), default="2m", show_default=True, help="Wait for progress this long."
)
@data_dir_option
def restore_cluster(  # noqa: PLR0913 - one per option
    *,
    url: str,
    up_options: Sequence[str],
    credentials: Mapping[str, str],
    drill: bool,
    allowed_egress: Sequence[str],
    dry_run: bool,
    strict: bool,
    take_over: bool,
    ignore_unreadable: bool,
    kept_nodes: Sequence[str],
    snapshot: str,
    store: str | None,
    timeout_seconds: float,
    data_dir: DataDir,
) -> None:
    """After the loss of all machines, restore the cluster and its volumes on this one, and start it.

    The command first prints its plan. The cluster writes and deletes no backups until it takes over.
    Repeat the command if it is interrupted.
    """
    _check_options(is_drill=drill, takes_over=take_over, allows_egress=bool(allowed_egress))
    egress = parse_limit(allowed_egress)
    repository = Repository(url, credentials)
    standby = DRILL if drill else STANDBY
    has_cluster = any(path.exists() for path in (data_dir.cluster_file, data_dir.database, data_dir.pki / "ca.key"))
    if (data_dir.root / STORE_RESTORED).exists():
        has_drill = read_or_empty(data_dir.root / STORE_RESTORED) == DRILL
        if drill != has_drill:
            kind = "a cluster that is no drill" if drill else "a drill"
            raise BackupError(f"{data_dir.root} has {kind}, which was not changed. Use a new machine or --data-dir")
        click.echo(
            f"the cluster's objects are restored already; to start over, run {_purge_command(data_dir)}", err=True
        )
    elif has_cluster and not (data_dir.root / BEGUN).exists():
        raise BackupError(f"{data_dir.root} has a cluster, which was not changed. Use a new machine or --data-dir")
    else:
        snapshots = _list(repository, ignore_unreadable=ignore_unreadable)
        from windlass_backups.cluster.preparing import Target  # noqa: PLC0415 - the other commands start faster

        target = Target(data_dir.root, store or "", up_options, kept_nodes, egress)
        prepared = _plan(repository, snapshots, snapshot, standby, target, dry_run=dry_run)
        if not dry_run:
            _restore_store(repository, prepared, standby, data_dir)
    if dry_run:
        click.echo("nothing was changed")
        return
    store_option = ["--store", store] if store else []
    _windlass(data_dir, "up", *store_option, *up_options)
    if drill:
        asyncio.run(_limit_egress(data_dir, egress))
    is_complete = asyncio.run(_complete(repository, data_dir, timeout_seconds, is_drill=drill, takes_over=take_over))
    if drill:
        click.echo(describe_limit(egress))
    losses = read_or_empty(data_dir.root / LOSSES)
    if losses:
        click.echo(losses)
    if losses or not is_complete:
        _report_incomplete(is_strict=strict, is_drill=drill)


def _check_options(*, is_drill: bool, takes_over: bool, allows_egress: bool) -> None:
    if is_drill and takes_over:
        raise click.UsageError("--drill cannot be combined with --take-over")
    if allows_egress and not is_drill:
        raise click.UsageError("--allow-egress needs --drill")


def _report_incomplete(*, is_strict: bool, is_drill: bool) -> None:
    if not is_strict:
        click.echo(f"warning: {INCOMPLETE}", err=True)
    elif is_drill:
        raise BackupError("the drill has failed: not everything came back")
    else:
        raise BackupError(f"{INCOMPLETE}. Fix what is listed above, or accept it with --allow-partial")


def _purge_command(data_dir: DataDir) -> str:
    """Return the command that removes the cluster. It names the directory, since the default may be the original's."""
    return f"`windlass down --purge --data-dir {shlex.quote(str(data_dir.root))}`"


def _list(repository: Repository, *, ignore_unreadable: bool) -> Sequence[Snapshot]:
    listing = asyncio.run(repository.listing())
    if listing.failure and not ignore_unreadable:
        raise BackupError(f"{listing.failure}. To restore the latest of the others, pass --ignore-unreadable")
    if listing.failure:
        click.echo(f"warning: {listing.failure}", err=True)
    return listing.snapshots


async def _limit_egress(data_dir: DataDir, limit: EgressLimit | None) -> None:
    async with Client(load_kubeconfig(data_dir.kubeconfig("admin"))) as client:
        await apply_limit(client, limit)


async def _complete(
    repository: Repository, data_dir: DataDir, idle_seconds: float, *, is_drill: bool, takes_over: bool
) -> bool:
    """Restore the images of the running cluster, report what has come back, and return whether that is everything."""
    # Imported here, so that the other commands start faster.
    from windlass_backups.commands.kept_claims import check_kept_claims  # noqa: PLC0415
    from windlass_backups.commands.restored_claims import follow_claims  # noqa: PLC0415
    from windlass_backups.commands.restored_workloads import follow_workloads, restore_images  # noqa: PLC0415

    async with Client(load_kubeconfig(data_dir.kubeconfig("admin"))) as client:
        has_images = await restore_images(client, repository, data_dir.root)
        waiting, lost = await follow_claims(client, idle_seconds)
        has_volumes = is_drill or await check_kept_claims(client, idle_seconds)
        all_run = await follow_workloads(client, 0 if waiting else idle_seconds)
        if takes_over:
            await take_over_repositories(client, STEP_SECONDS)
        elif is_drill:
            click.echo(f"the drill keeps running. To remove it, run {_purge_command(data_dir)}")
        elif (await read_writer(client)).standby:
            click.echo(f"warning: {EXPLANATIONS[STANDBY]}, or restore with --take-over", err=True)
    if waiting:
        raise BackupError(
            f"the cluster runs, and goes on restoring these claims when it can: {', '.join(waiting)}. "
            "Their pods may need more nodes; see `windlass why`"
        )
    return has_images and has_volumes and all_run and not lost


def _plan(
    repository: Repository,
    snapshots: Sequence[Snapshot],
    wanted_id: str,
    standby: str,
    target: Target,
    *,
    dry_run: bool,
) -> Prepared:
    from windlass_backups.cluster.choosing import choose  # noqa: PLC0415 - as above
    from windlass_backups.cluster.preparing import download, prepare  # noqa: PLC0415

    now = datetime.now(UTC)
    choice = choose(snapshots, wanted_id, standby, now)
    chosen = choice.snapshot
    verb = "would restore" if dry_run else "restoring"
    click.echo(f"{verb} the cluster's backup {chosen.id[:8]} of {chosen.time:%Y-%m-%d %H:%M:%S} UTC", err=not dry_run)
    prepared = prepare(download(repository, chosen), repository, choice, target, now)
    for line in prepared.plan:
        click.echo(line, err=not dry_run)
    return prepared


def _restore_store(repository: Repository, prepared: Prepared, standby: str, data_dir: DataDir) -> None:
    from windlass_backups.cluster.survivors import check_stopped  # noqa: PLC0415 - the other commands start faster

    asyncio.run(check_stopped(prepared.writers, prepared.ca))
    options = ("--force", "--store", prepared.store, "--planned", "drill" if standby == DRILL else "recovery")
    data_dir.prepare()
    write_atomically(data_dir.root / BEGUN, "", sync=True)
    with tempfile.NamedTemporaryFile(dir=data_dir.root) as file:
        Path(file.name).write_bytes(prepared.content)
        passphrase = {PASSPHRASE_VARIABLE: repository.secret[PASSWORD].strip()}
        _windlass(data_dir, "restore", file.name, *options, variables=passphrase)
    write_atomically(data_dir.root / LOSSES, "\n".join(prepared.losses), sync=True)
    write_atomically(data_dir.root / STORE_RESTORED, standby, sync=True)


def _windlass(data_dir: DataDir, command: str, *arguments: str, variables: Mapping[str, str] | None = None) -> None:
    line = [*WINDLASS, command, "--data-dir", str(data_dir.root), *arguments]
    output = subprocess.DEVNULL if command == "restore" else None  # it would advise to run `windlass up`
    environment = {**os.environ, **(variables or {})}
    try:
        subprocess.run(line, env=environment, stdout=output, check=True, timeout=STEP_SECONDS)  # noqa: S603 - no shell
    except subprocess.SubprocessError as error:
        raise BackupError(f"`windlass {command}` failed. Remove the cause, and repeat this command") from error
