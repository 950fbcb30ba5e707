"""`windlass restore` and `windlass reset-identity`.

`restore --force` renames a corrupt SQLite file, the damaged member of a one-member ensemble, and another cluster's
`pki/`. With a backup that has the keys, `restore` installs the cluster's plugins on a new control plane before it
starts.
"""

from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from windlass.cli.local.datadir import DataDir
from windlass.cli.options import config_option, data_dir_option
from windlass.errors import BackupError
from windlass.store import identity
from windlass.store.backup import transfer
from windlass.store.backup.files import open_backup
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.backup import ask_passphrase, describe, passphrase_option, store_option
from windlass_cluster.restoring.contents import Objects
from windlass_cluster.restoring.from_file import Request, open_restore
from windlass_cluster.store.access import STOP, StoreAccess, check_stopped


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
@click.option("--dry-run", is_flag=True, help="Print the plan, and change nothing. The cluster can keep running.")
@click.option("--allow-old-keys", is_flag=True, help="Bring back a CA and keys that were replaced after the backup.")
@click.option(
    "--allow-revoked-access",
    is_flag=True,
    help="Bring back revoked users, tokens, nodes and permissions, and drop newer security policies.",
)
@click.option(
    "--allow-old-volumes",
    is_flag=True,
    help="Detach current data: return claims to the volumes that they had, and delete newer claims.",
)
@click.option("--planned", type=click.Choice(["recovery", "drill"]), hidden=True)
@passphrase_option
@data_dir_option
@config_option
def restore(file: Path, *, dry_run: bool, passphrase_file: Path | None, **options: Any) -> None:
    """Restore the backup FILE into a store, and its keys into the data directory. Stop the API servers first.

    The command first prints its plan. What was revoked since the backup stays revoked, and claims keep their current
    volumes, unless you pass an --allow option.

    To keep containers running during the restore, stop each control plane with `windlass down --keep-pods
    --keep-store`. The next `windlass up` adopts the containers whose pods are in the backup.
    """
    request = Request(**options)
    if request.skip_keys and (request.keys_only or request.allow_old_keys):
        other = "--keys-only" if request.keys_only else "--allow-old-keys"
        raise click.UsageError(f"{other} cannot be combined with --skip-keys")
    if dry_run:
        request = replace(request, force=True)
    else:
        check_stopped(request.data_dir)
    with open_backup(file, partial(ask_passphrase, passphrase_file)) as (opened, keys):
        summary = transfer.verify(opened)
        opened.seek(0)
        objects = Objects(opened)
    if not keys and (request.keys_only or request.allow_old_keys):
        raise BackupError(f"{file} has no keys; `windlass backup --include-keys` includes them")
    if not request.keys_only and not dry_run:
        request.access().check_unused()
    with open_restore(request, objects, keys) as planned:
        for line in planned.plan():
            click.echo(line, err=not dry_run)
        parts = ["the keys"] if planned.restores_keys else []
        if not request.keys_only:
            parts.append(describe(summary))
        if dry_run:
            click.echo(f"would restore {' and '.join(parts)}; nothing was changed")
            return
        planned.apply()
    recorded_store = getattr(Cluster.load(request.data_dir), "store", "")
    same = "" if request.store in ("", recorded_store) else " and the same --store"
    click.echo(f"restored {' and '.join(parts)}; start the cluster with `windlass up`{same}")
    if planned.undo_command:
        note = " with the same --store" if same else ""
        click.echo(f"to get the replaced objects back, run `{STOP}`, then `{planned.undo_command}`{note}")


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
