"""Delete a stopped cluster's data directory."""

import errno
from collections.abc import Collection
from pathlib import Path

from windlass.cli.local.cluster import LocalCluster
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report, warn
from windlass.errors import WindlassError
from windlass.plugin.hostfs import mounts, trees


def purge_data_dir(
    cluster: LocalCluster, data_dir: DataDir, keep: Collection[Path], others: str = "files that predate the cluster"
) -> None:
    """Remove the data directory except `keep`, and report what remains.

    `others` describes the files that are not ours.
    """
    credentials = data_dir.zookeeper_credentials
    kept = _remove_own_entries(data_dir, keep)
    if names := [name for name in kept if name != credentials.name]:
        report(f"{data_dir.root} was kept because it contains {others}: {', '.join(names)}")
    in_zookeeper = cluster.store.startswith("zookeeper://")
    if in_zookeeper:
        warn("the cluster's objects are still in ZooKeeper; delete its tree with `deleteall`")
    if credentials.name in kept:
        warn(
            f"{credentials} was kept, because it is the only key to the ZooKeeper tree; "
            "delete it once the tree is deleted"
        )
    complete = not in_zookeeper and not {credentials.name, data_dir.database.name, data_dir.pki.name} & set(kept)
    report("Windlass is down and its data removed" if complete else "Windlass is down, and some of its data remains")


def _remove_own_entries(data_dir: DataDir, keep: Collection[Path]) -> list[str]:
    """Remove a data directory, except older files and those in `keep`. Return the names that remain.

    A mount point stays, empty. What is mounted below keeps its files. Raises WindlassError.
    """
    entries = [entry for entry in data_dir.own_entries() if entry not in keep]
    if data_dir.database.exists() and data_dir.database not in entries:  # a store that stays needs its key
        entries = [entry for entry in entries if entry.name != "state.key"]
    try:
        for entry in entries:
            if not entry.is_symlink():
                mounts.unmount_all(str(entry))
    except OSError as error:
        raise WindlassError(
            f"nothing was removed from {data_dir.root}: {error}; stop the processes that use it and repeat the command"
        ) from error
    for entry in entries:
        if entry.is_dir() and not entry.is_symlink():
            trees.remove(str(entry))
        else:
            entry.unlink()
    kept = sorted(entry.name for entry in data_dir.root.iterdir())
    try:
        data_dir.root.rmdir()
    except OSError as error:
        if error.errno not in (errno.ENOTEMPTY, errno.EBUSY):
            raise
    return kept
