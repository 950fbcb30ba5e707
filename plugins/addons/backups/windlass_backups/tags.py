"""The tags of a volume's snapshot. They name its owner, and are enough to create its VolumeBackup and claim again."""

import json
import re

from marshmallow import ValidationError

from windlass import Obj, ObjView
from windlass.clock import rfc3339
from windlass.objects import labels_of
from windlass_backups.kinds.backup import VolumeBackup
from windlass_backups.kinds.tasks import NAME_PATTERN
from windlass_backups.names import BACKUPS, IMPORTED, SCHEDULED, UNSENT_WRITES, Phase
from windlass_backups.restic.repository import Snapshot

CLUSTER = "cluster"
NAMESPACE = "namespace"
NAMESPACE_UID = "namespace-uid"
CLAIM = "claim"
NAME = "name"
IS_SCHEDULED = "scheduled"
STATUS = "status"
INCOMPLETE = "incomplete"
"""Only an incomplete backup has this tag. The value is its message."""
STATUS_FIELDS = ("claim", "method", "node", "volumeName", "pointInTime", "sequence", "pauseMilliseconds")
MAX_STATUS_CHARACTERS = 16 * 1024  # a tag is an argument of restic


def tags_of(backup: ObjView) -> dict[str, str]:
    """Return the tags for a VolumeBackup that has its point in time."""
    status = backup["status"]
    kept = {field: status[field] for field in STATUS_FIELDS if field in status}
    if len(json.dumps(kept)) > MAX_STATUS_CHARACTERS:
        kept["claim"] = {**kept["claim"], "labels": {}}
        kept["claim"].pop("dockerVolume", None)
    return {
        CLUSTER: status["clusterID"],
        NAMESPACE: backup["metadata"]["namespace"],
        NAMESPACE_UID: status["namespaceUID"],
        CLAIM: backup["spec"]["claimName"],
        NAME: backup["metadata"]["name"],
        IS_SCHEDULED: labels_of(backup).get(SCHEDULED, ""),
        STATUS: json.dumps(kept, separators=(",", ":")),
    }


def incomplete_status(message: str) -> Obj:
    """Return the fields by which the status of an incomplete backup differs from that of a good one."""
    return {"phase": str(Phase.FAILED), "reason": UNSENT_WRITES, "message": message}


def backup_of(snapshot: Snapshot, repository_name: str) -> Obj | None:
    """Return the VolumeBackup that a snapshot stands for, or None if its tags do not describe one."""
    try:
        backup = _describe(snapshot, repository_name)
        VolumeBackup().load(backup)
    except KeyError, TypeError, ValueError, RecursionError, ValidationError:
        return None
    names = (backup["metadata"]["name"], backup["metadata"]["namespace"])
    return backup if all(re.fullmatch(NAME_PATTERN, name) for name in names) else None


def _describe(snapshot: Snapshot, repository_name: str) -> Obj:
    tags = snapshot.tags
    kept = json.loads(tags[STATUS])
    metadata: Obj = {"name": tags[NAME], "namespace": tags[NAMESPACE], "annotations": {IMPORTED: snapshot.id}}
    if tags[IS_SCHEDULED]:
        metadata["labels"] = {SCHEDULED: tags[IS_SCHEDULED]}
    status = {
        **{field: kept[field] for field in STATUS_FIELDS if field in kept},
        "phase": str(Phase.SUCCEEDED),
        "repository": repository_name,
        "clusterID": tags[CLUSTER],
        "namespaceUID": tags[NAMESPACE_UID],
        "snapshotID": snapshot.id,
        "sizeBytes": snapshot.size_bytes,
        "claim": kept["claim"],
        "pointInTime": kept["pointInTime"],
        "completionTime": rfc3339(snapshot.time),
    }
    if INCOMPLETE in tags:
        status |= incomplete_status(tags[INCOMPLETE])
    return {
        "apiVersion": BACKUPS.api_version,
        "kind": "VolumeBackup",
        "metadata": metadata,
        "spec": {"claimName": tags[CLAIM], "repository": repository_name},
        "status": status,
    }
