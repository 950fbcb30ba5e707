"""`windlass encrypt-secrets`."""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext

import click

from windlass.cli.local.control_plane import recover_records
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.errors import ConfigError
from windlass.plugin.interfaces.prerequisites import Level
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.restart import plan_again
from windlass_cluster.commands.up import start
from windlass_cluster.growth.conversion import Conversion
from windlass_cluster.growth.lock import changing
from windlass_cluster.growth.watchdog import up_on_failure
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.upgrade.installation import Installation
from windlass_cluster.store import encryption
from windlass_cluster.store.access import StoreAccess


@click.command("encrypt-secrets")
@click.option("--undo", is_flag=True, help="Decrypt them, so that the store opens without its key.")
@data_dir_option
def encrypt_secrets(data_dir: DataDir, *, undo: bool) -> None:
    """Encrypt the Secrets in the SQLite store, as a new cluster does. Pods keep running.

    The key is DATA_DIR/state.key. The API pauses while the file is rewritten. If the command is interrupted, run it
    again. It exits with 1 if a copy of the store in the data directory still has Secrets in clear text.
    """
    cluster = Cluster.load(data_dir)
    if cluster is not None and (cluster.joined or cluster.store.partition("://")[0] != "sqlite"):
        raise ConfigError(f"the cluster in {data_dir.root} has no SQLite store here; ZooKeeper always encrypts Secrets")
    if not undo and Installation.current().can_revert():
        raise ConfigError("an upgrade may still return to the previous release; let `windlass upgrade` finish first")
    StoreAccess(data_dir, "sqlite", None).check_exists()
    encryption.key_in_use(data_dir)  # rejects a bad key while the API server, which has the right one, runs
    with _paused(cluster, data_dir) if cluster else nullcontext():
        encryption.rewrite(data_dir.database, encrypt=not undo)
    if undo:
        click.echo(f"Secrets are in clear text in {data_dir.database}")
        return
    encryption.encrypt_upgrade_backups(data_dir)
    finding = encryption.check_encryption(data_dir)
    if finding.level is not Level.OK:
        raise ConfigError(f"Secrets are {finding.detail}; {finding.fix}")
    click.echo(f"Secrets are {finding.detail}")


@contextmanager
def _paused(cluster: Cluster, data_dir: DataDir) -> Iterator[None]:
    """Stop the API server for the block. A stopped cluster stays stopped."""
    processes = ProcessTable(data_dir.run, data_dir.logs)
    recover_records(data_dir, processes)
    if "apiserver" not in processes.running():
        with changing(cluster, data_dir):
            yield
        return
    _, drivers = plan_again(cluster, data_dir, processes, {})
    with up_on_failure(data_dir), changing(cluster, data_dir):
        Conversion(cluster, cluster.store, data_dir, processes).pause()
        yield
        start(cluster, cluster, data_dir, processes, drivers)
        processes.keep_running()
