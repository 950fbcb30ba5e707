"""Puts a copied cluster on standby, and records a takeover in each repository."""

import asyncio
import os
import tempfile
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from windlass import Obj
from windlass.plugin.hostfs.files import read_or_empty
from windlass_backups.controllers.cluster import Cluster
from windlass_backups.names import REPOSITORIES
from windlass_backups.restic.repository import LOCK_WAIT_SECONDS, Repository, Snapshot
from windlass_backups.writers.home import notice_copy, read_writer
from windlass_backups.writers.line import Line, line_of

POLL_SECONDS = 0.1


def own_data_dir(root_ca: str) -> Path | None:
    """Return the data directory that has this cluster's keys, if the manager has one. Blocks."""
    data_dir = os.environ.get("WINDLASS_DATA_DIR", "")
    is_own = data_dir and root_ca.strip() and root_ca.strip() in read_or_empty(f"{data_dir}/pki/ca.crt")
    return Path(data_dir) if is_own else None


async def establish_writer(cluster: Cluster, root_ca: str) -> None:
    """Notice a copy, and wait until the cache has the cluster's identity. Call it before the loops start."""
    data_dir = await asyncio.to_thread(own_data_dir, root_ca)
    if data_dir:
        await notice_copy(cluster.client, data_dir, cluster.repositories.list())
    while cluster.writer() != await read_writer(cluster.client):
        await cluster.clock.sleep(POLL_SECONDS)


async def enter(cluster: Cluster, repository: Obj, restic: Repository, snapshots: Sequence[Snapshot]) -> Line:
    """Return the cluster's line in a repository, after recording a takeover that is new there. Raises ResticError."""
    writer = cluster.writer()
    line = line_of(writer, snapshots)
    if line.needs_record and not writer.standby:
        # This makes a backup of the cluster due. The recorded one is the predecessor's.
        await cluster.patch(REPOSITORIES, repository, {"status": {"lastClusterBackupTime": None}}, "status")
        with tempfile.TemporaryDirectory(prefix="windlass-backup-") as empty:
            waiting = replace(restic, lock_wait_seconds=LOCK_WAIT_SECONDS)
            record = await waiting.backup(Path(empty), series=writer.id, tags=line.record_tags())
        line = line_of(writer, [*snapshots, record])
    cluster.lines[repository["metadata"]["uid"]] = line
    return line
