"""The snapshots of the cluster's backup, and the command that writes and reads it."""

import sys
from collections.abc import Iterable

from windlass import Obj
from windlass.clock import rfc3339
from windlass_backups.names import SCHEDULED, Phase
from windlass_backups.restic.repository import Snapshot
from windlass_backups.tags import CLUSTER

WINDLASS = (sys.executable, "-P", "-m", "windlass.cli")
PASSPHRASE_VARIABLE = "WINDLASS_BACKUP_PASSPHRASE"  # noqa: S105 - the variable's name
FILE_NAME = "cluster.backup"
REPOSITORY = "cluster-repository"
"""The tag that marks them. Its value is the name of the BackupRepository."""
SEQUENCE = "sequence"
"""The tag that orders them, as `ordering` describes."""


def cluster_backups(snapshots: Iterable[Snapshot]) -> list[Snapshot]:
    """Return the backups of all clusters."""
    return [snapshot for snapshot in snapshots if REPOSITORY in snapshot.tags and CLUSTER in snapshot.tags]


def as_scheduled_backup(snapshot: Snapshot) -> Obj:
    """Describe a backup of the cluster as one of a claim, because they are ordered, kept and chosen alike."""
    sequence = snapshot.tags.get(SEQUENCE, "")
    status = {
        "phase": Phase.SUCCEEDED,
        "snapshotID": snapshot.id,
        "pointInTime": rfc3339(snapshot.time),
        "sizeBytes": snapshot.size_bytes,
        "claim": {},
        **({"sequence": int(sequence)} if sequence.isdecimal() else {}),
    }
    metadata = {"name": snapshot.id[:8], "labels": {SCHEDULED: ""}}
    return {"metadata": metadata, "spec": {"claimName": ""}, "status": status}
