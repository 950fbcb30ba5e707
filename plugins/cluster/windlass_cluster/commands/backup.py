"""`windlass backup`."""

import os
from pathlib import Path

import click

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.options import FILE, config_option, data_dir_option
from windlass.cli.questions import is_interactive, prompt_secret
from windlass.clock import SystemClock
from windlass.errors import BackupError
from windlass.plugin.restoring import collect_files, rules_of
from windlass.store.backup.encryption import affordable_kdf, read_passphrase
from windlass.store.backup.files import collect_keys, save_backup
from windlass.store.backup.format import Summary
from windlass.store.interface import SkipsUnreadable, Store
from windlass_cluster.store.access import StoreAccess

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
    passphrase = ask_passphrase(passphrase_file, confirm=True) if encrypted else ""

    plugins = access.load_plugins()
    saved, omissions = collect_files(rules_of(plugins), data_dir.root)
    for omission in omissions:
        warn(omission)

    async def save(opened: Store) -> Summary:
        await access.marker.check_contents(opened)
        summary = await save_backup(
            opened, file, SystemClock(), passphrase=passphrase, keys=keys, saved=saved, kdf=affordable_kdf()
        )
        if isinstance(opened, SkipsUnreadable):
            for key in opened.unreadable_keys:
                click.echo(f"warning: {key!r} is unreadable and is not in the backup", err=True)
        return summary

    summary = access.run(save, verify=False, plugins=plugins)  # a damaged file's objects are often still readable
    extras = ", encrypted" if passphrase else ""
    if include_keys:
        extras += ", with keys"
    click.echo(f"{file}: {describe(summary)}, {file.stat().st_size} bytes{extras}")


def ask_passphrase(file: Path | None, *, confirm: bool = False) -> str:
    """Return the passphrase from a file, the environment or a prompt. Raises BackupError."""
    if file is not None:
        return read_passphrase(file)
    passphrase = os.environ.get(PASSPHRASE_VARIABLE)
    if passphrase:
        return passphrase
    if not is_interactive():
        raise BackupError(f"the backup needs a passphrase; pass --passphrase-file, or set {PASSPHRASE_VARIABLE}")
    return prompt_secret("Passphrase", twice=confirm)


def describe(summary: Summary) -> str:
    """Return what a backup has, for a message."""
    changes = f" and {summary.changes} changes" if summary.changes else ""
    return f"{summary.objects} objects{changes} at revision {summary.revision}, made {summary.made}"
