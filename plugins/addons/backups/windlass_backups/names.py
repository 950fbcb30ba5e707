"""The names that users and the API see."""

from enum import StrEnum

from windlass import Obj, ObjView, Resource

GROUP = "backup.windlass.dev"
REPOSITORIES = Resource(GROUP, "v1", "backuprepositories", namespaced=False)
BACKUPS = Resource(GROUP, "v1", "volumebackups")
RESTORES = Resource(GROUP, "v1", "volumerestores")
MOVES = Resource(GROUP, "v1", "volumemoves")

SECRET_NAMESPACE = "kube-system"  # noqa: S105
"""The namespace of a repository's Secret, and of the Secret for its nodes."""

BEFORE_COMMAND = f"{GROUP}/before"
AFTER_COMMAND = f"{GROUP}/after"
COMMAND_CONTAINER = f"{GROUP}/container"
"""Annotations of a pod: the commands that run before and after the point in time of a backup, and their container."""

TASK = f"{GROUP}/task"
"""Annotation of the pod in a task's `status.pod`, added after the task is assigned. It wakes the node's worker."""
SCHEDULED = f"{GROUP}/scheduled"
"""Label of a VolumeBackup that a schedule has created. Retention counts the others separately."""
IMPORTED = f"{GROUP}/imported"
"""Annotation of a VolumeBackup that was created for a snapshot in the repository: the snapshot's ID."""
OTHER_WRITER = f"{GROUP}/other-writer"
"""Annotation of a VolumeBackup that another cluster has written: that cluster's ID."""
TEMPORARY = f"{GROUP}/temporary"
"""Label of the pods, claims and snapshots that exist only during a task. Schedules and reports leave them out."""
FOR_CLAIM = f"{GROUP}/for-claim"
"""Annotation of a temporary object: the claim of its task."""
NO_FREE_VOLUME = {"key": f"{GROUP}/restored", "operator": "Exists"}
"""Part of the selector of a claim that names a backup. No volume matches it, so only a reserved one is bound."""
MOVED_FROM = f"{GROUP}/moved-from"
"""Annotation of a claim that a move has created: the PersistentVolume that it had before."""
METHOD = f"{GROUP}/method"
"""Annotation of a claim. `Copy` avoids its driver's snapshots."""
RESTORE_NOW = f"{GROUP}/restore-now"
"""Annotation of a claim: restore it on any node, without waiting for its first consumer."""
DEFAULT_SCHEDULE = "@daily"


class Phase(StrEnum):
    """The state of a VolumeBackup or VolumeRestore. The manager writes up to `Assigned`, and the node from there."""

    PENDING = "Pending"
    ASSIGNED = "Assigned"
    RUNNING = "Running"
    SUCCEEDED = "Succeeded"
    FAILED = "Failed"


class Method(StrEnum):
    """How a backup gets one point in time."""

    SNAPSHOT = "Snapshot"
    """The node reads a clone, which nothing writes."""
    COPY = "Copy"
    """The node reads the volume itself, and pauses the containers that mount it, if there are any."""
    LIVE = "Live"
    """The node reads each file once while pods on any node write. That is inconsistent, so a claim must opt in."""


ON_NODE = frozenset({Phase.ASSIGNED, Phase.RUNNING})
FINISHED = frozenset({Phase.SUCCEEDED, Phase.FAILED})

UNSENT_WRITES = "UnsentWrites"
"""The reason of a task or a move that has failed because a node has files that the claim's server lacks."""
METADATA_LOST = "MetadataLost"
"""The reason of a restore that has succeeded in a class with only plain files. Its message names what is lost."""

MAX_MESSAGE_CHARACTERS = 2000
MAX_PAUSE_SECONDS = 30.0
HEARTBEAT_SECONDS = 30
"""A node writes `status.heartbeatTime` of each of its tasks at least this often, also of those that wait their turn."""


def schedule_of(repository: ObjView, field: str = "schedule") -> str:
    """Return one of a repository's schedules, or '' if it has none. A stored one may lack the default."""
    return str(repository["spec"].get(field, DEFAULT_SCHEDULE if field == "schedule" else ""))


def phase_of(task: ObjView) -> Phase:
    """Return the phase of a VolumeBackup or VolumeRestore."""
    return Phase((task.get("status") or {}).get("phase") or Phase.PENDING)


def is_incomplete(backup: ObjView) -> bool:
    """Return whether a backup has failed only because of unsent files. The repository has all the others."""
    status = backup.get("status") or {}
    return phase_of(backup) == Phase.FAILED and status.get("reason") == UNSENT_WRITES and "snapshotID" in status


def is_stored(backup: ObjView) -> bool:
    """Return whether a backup can be restored by its name: it is good, or incomplete."""
    return phase_of(backup) == Phase.SUCCEEDED or is_incomplete(backup)


def temporary_name(task: ObjView) -> str:
    """Return the name of each of a task's temporary objects."""
    return f"{task['kind'].removeprefix('Volume').lower()}-{task['metadata']['uid']}"


def awaits_backup(claim: ObjView) -> bool:
    """Return whether a claim waits for the volume that a restore fills."""
    return (claim["spec"].get("dataSourceRef") or {}).get("apiGroup") == GROUP and not claim["spec"].get("volumeName")


def excludes_free_volumes(claim_spec: ObjView) -> bool:
    """Return whether a claim's selector has `NO_FREE_VOLUME`."""
    return NO_FREE_VOLUME in ((claim_spec.get("selector") or {}).get("matchExpressions") or ())


def exclude_free_volumes(claim_spec: Obj) -> None:
    """Add `NO_FREE_VOLUME` to a claim's selector, in place."""
    if not excludes_free_volumes(claim_spec):
        selector = claim_spec.get("selector") or {}
        expressions = [*(selector.get("matchExpressions") or ()), dict(NO_FREE_VOLUME)]
        claim_spec["selector"] = {**selector, "matchExpressions": expressions}


def own_selector(claim: ObjView) -> Obj:
    """Return the selector that the user gave a claim."""
    selector = dict(claim["spec"].get("selector") or {})
    expressions = [found for found in selector.pop("matchExpressions", None) or () if found != NO_FREE_VOLUME]
    return {**selector, "matchExpressions": expressions} if expressions else selector


def node_secret_name(repository_name: str) -> str:
    """Return the name of the Secret with which nodes open a repository."""
    return f"backup-nodes-{repository_name}"
