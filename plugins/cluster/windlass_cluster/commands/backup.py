"""`windlass backup`, `windlass restore` and `windlass reset-identity`.

`restore --force` renames a corrupt SQLite file, the damaged member of a one-member ensemble, and another cluster's
`pki/`. With a backup that has the keys, `restore` installs the cluster's plugins on a new control plane before it
starts.
"""

import os
from functools import partial
from pathlib import Path
from typing import IO

import click

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.ready import NotReadyError
from windlass.cli.options import FILE, config_option, data_dir_option
from windlass.cli.questions import is_interactive, prompt_secret
from windlass.clock import SystemClock
from windlass.errors import BackupError, CorruptStoreError
from windlass.store import identity
from windlass.store.backup import transfer
from windlass.store.backup.encryption import read_passphrase
from windlass.store.backup.files import collect_keys, open_backup, save_backup
from windlass.store.backup.format import Summary
from windlass.store.interface import SkipsUnreadable, Store
from windlass_api.services.server_leases import forget_servers
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.zookeeper import stop_member
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.restoring import restore_plugins
from windlass_cluster.store.access import StoreAccess, check_stopped, move_aside
from windlass_cluster.store.keys import install_keys
from windlass_cluster.zookeeper.member_dir import MemberDir

PASSPHRASE_VARIABLE = "WINDLASS_BACKUP_PASSPHRASE"  # noqa: S105 - the variable's name

store_option = click.option(
    "--store",
    default="",
    help="Storage backend: sqlite, zookeeper, or zookeeper://host:port,.../chroot  [default: the cluster's store]",
)
passphrase_option = click.option(
    "--passphrase-file",
    type=FILE,
    help=f"File whose first line is the backup's passphrase.  [default: ${PASSPHRASE_VARIABLE}, or a prompt]",
)


@click.command()
@click.argument("file", type=FILE)
@store_option
@click.option(
    "--include-keys",
    is_flag=True,
    help="Include DATA_DIR/pki, the ZooKeeper credentials, the options of `up` and the configuration file.",
)
@passphrase_option
@data_dir_option
@config_option
def backup(
    file: Path,
    store: str,
    data_dir: DataDir,
    config_path: Path | None,
    *,
    include_keys: bool,
    passphrase_file: Path | None,
) -> None:
    """Write a consistent snapshot of the cluster's store to FILE. The cluster can keep running.

    FILE is readable only by you. It is encrypted if you pass --include-keys or --passphrase-file, or set
    WINDLASS_BACKUP_PASSPHRASE. Otherwise it contains Secrets in clear text.
    """
    access = StoreAccess.choose(data_dir, store, config_path)
    access.check_exists()
    keys = collect_keys(data_dir.root, access.config) if include_keys else {}
    encrypted = include_keys or passphrase_file or os.environ.get(PASSPHRASE_VARIABLE)
    passphrase = _passphrase(passphrase_file, confirm=True) if encrypted else ""

    async def save(opened: Store) -> Summary:
        await access.marker.check_contents(opened)
        summary = await save_backup(opened, file, SystemClock(), passphrase=passphrase, keys=keys)
        for key in opened.unreadable_keys if isinstance(opened, SkipsUnreadable) else ():
            click.echo(f"warning: {key!r} is unreadable and is not in the backup", err=True)
        return summary

    summary = access.run(save, verify=False)  # the objects of a damaged file are often still readable
    extras = ", encrypted" * bool(passphrase) + ", with keys" * include_keys
    click.echo(f"{file}: {_describe(summary)}, {file.stat().st_size} bytes{extras}")


@click.command()
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False, exists=True))
@store_option
@click.option(
    "--force",
    is_flag=True,
    help="Replace the contents of a store that is not empty. Rename a corrupt store, and another cluster's keys.",
)
@click.option("--keys-only", is_flag=True, help="Restore only the keys and options, for a store that is intact.")
@click.option("--skip-keys", is_flag=True, help="Restore only the objects.")
@passphrase_option
@data_dir_option
@config_option
def restore(  # noqa: PLR0913 - one per option
    file: Path,
    store: str,
    data_dir: DataDir,
    config_path: Path | None,
    *,
    force: bool,
    keys_only: bool,
    skip_keys: bool,
    passphrase_file: Path | None,
) -> None:
    """Restore the backup FILE into a store, and its keys into the data directory. Stop the API servers first.

    To keep containers running during the restore, stop each control plane with `windlass down --keep-pods
    --keep-store`. The next `windlass up` adopts the containers whose pods are in the backup.
    """
    if keys_only and skip_keys:
        raise click.UsageError("--keys-only cannot be combined with --skip-keys")
    check_stopped(data_dir)
    label = SystemClock().now().strftime("%Y%m%dT%H%M%S.%fZ")
    with open_backup(file, partial(_passphrase, passphrase_file)) as (opened, keys):
        summary = transfer.verify(opened)
        if keys_only and not keys:
            raise BackupError(f"{file} has no keys; `windlass backup --include-keys` includes them")
        if not keys_only:
            StoreAccess.choose(data_dir, store, config_path).check_unused()
        data_dir.prepare()
        restored = []
        if keys and not skip_keys:
            is_new_machine = not data_dir.cluster_file.exists()
            install_keys(data_dir, keys, store, force=force, label=f"replaced-{label}", exact=keys_only)
            if is_new_machine:
                restore_plugins(data_dir, opened)
            restored.append("the keys")
        access = StoreAccess.choose(data_dir, store, config_path)
        if not keys_only:
            _restore_objects(access, opened, f"corrupt-{label}", force=force)
            restored.append(_describe(summary))
    access.marker.set()
    same = " and the same --store" if store and getattr(Cluster.load(data_dir), "store", "") != store else ""
    click.echo(f"restored {' and '.join(restored)}; start the cluster with `windlass up`{same}")


@click.command("reset-identity")
@store_option
@data_dir_option
@config_option
def reset_identity(store: str, data_dir: DataDir, config_path: Path | None) -> None:
    """Let the cluster switch to another CA or token key. Stop its API servers first.

    The next API server that starts records its own keys in the store. No object changes, but certificates and tokens
    from the previous keys stop working.
    """
    check_stopped(data_dir)
    access = StoreAccess.choose(data_dir, store, config_path)
    access.check_exists()
    access.check_unused()
    found = access.run(identity.reset)
    click.echo(f"{'removed the' if found else 'the store has no'} identity; the next API server records its own")


def _restore_objects(access: StoreAccess, file: IO[bytes], label: str, *, force: bool) -> None:
    async def work(store: Store) -> None:
        await transfer.restore(store, file, force=force)
        await forget_servers(store)

    try:
        access.run(work)
    except CorruptStoreError:
        if not force or access.url.partition("://")[0] != "sqlite":
            raise
        database = access.data_dir.database
        click.echo(f"moved the corrupt {database} to {move_aside(database, label)}")
        access.run(work)
    except NotReadyError as error:  # ZooKeeper exits if it cannot load its files
        member_dir = MemberDir(access.data_dir)
        if not force or member_dir.peers:
            raise
        warn(str(error))
        stop_member(ProcessTable(access.data_dir.run, access.data_dir.logs))
        moved = member_dir.directory.rename(member_dir.directory.with_suffix(f".{label}"))
        click.echo(f"moved {member_dir.directory}, with which ZooKeeper does not start, to {moved}")
        access.run(work)


def _passphrase(file: Path | None, *, confirm: bool = False) -> str:
    if file is not None:
        return read_passphrase(file)
    if passphrase := os.environ.get(PASSPHRASE_VARIABLE):
        return passphrase
    if not is_interactive():
        raise BackupError(f"the backup needs a passphrase; pass --passphrase-file, or set {PASSPHRASE_VARIABLE}")
    return prompt_secret("Passphrase", twice=confirm)


def _describe(summary: Summary) -> str:
    changes = f" and {summary.changes} changes" if summary.changes else ""
    return f"{summary.objects} objects{changes} at revision {summary.revision}, made {summary.made}"
