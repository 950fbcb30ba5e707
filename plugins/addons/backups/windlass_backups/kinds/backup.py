"""The kind VolumeBackup."""

from datetime import datetime

from windlass import Obj
from windlass.kinds import (
    AGE,
    ApiObject,
    Column,
    Int,
    KindDefinition,
    ListOf,
    MapOf,
    Nested,
    ObjectSchema,
    Quantity,
    Str,
    Time,
)
from windlass_backups.kinds import tasks
from windlass_backups.names import BACKUPS, Method


class VolumeBackupSpec(ObjectSchema):
    """What to back up, and where to. It cannot be changed."""

    claim_name = tasks.object_name("The PersistentVolumeClaim, in the same namespace.", required=True)
    repository = tasks.object_name("The BackupRepository. By default, the oldest one that the namespace may use.")


class BackedUpClaim(ObjectSchema):
    """What is needed to create a claim again."""

    uid = Str("UID of the claim.")
    labels = MapOf("Its labels.", Str(""))
    storage_class_name = Str("Its StorageClass.")
    access_modes = ListOf("Its access modes.", Str(""))
    volume_mode = Str("Block if it is a block device.", enum=("Block",))
    storage = Quantity("Its capacity.")
    docker_volume = Str("Its request for a Docker volume.")


class VolumeBackupStatus(tasks.TaskStatus):
    """The progress and the result of a backup."""

    method = Str(
        "Snapshot reads a clone. Copy pauses the containers for a last pass. Live does not.",
        enum=tuple(map(str, Method)),
    )
    claim = Nested("The claim when it was backed up.", BackedUpClaim)
    point_in_time = Time("The backup has everything that was written before this time.")
    sequence = Int("Orders the backups of a claim, even if a clock was wrong.", bits=64, minimum=0)
    pause_milliseconds = Int("How long the containers were paused.", minimum=0)
    size_bytes = Int("Total size of the files.", bits=64, minimum=0)


class VolumeBackup(ApiObject):
    """One backup of a claim. A new claim restores it by naming it as its `dataSourceRef`.

    Deleting it cancels a backup that is running, and never deletes data from the repository.
    """

    spec = Nested("What to back up, and where to.", VolumeBackupSpec, required=True)
    status = Nested("The progress and the result. Only the system writes it.", VolumeBackupStatus)


def _size(backup: Obj, _now: datetime) -> str:
    size_bytes = (backup.get("status") or {}).get("sizeBytes")
    return "<none>" if size_bytes is None else f"{-(-size_bytes // 2**20)}Mi"


class BackupStrategy(tasks.TaskStrategy):
    """Shows the state of a backup."""

    columns = (
        tasks.CLAIM,
        tasks.PHASE,
        tasks.DONE,
        Column("Size", _size, description="Total size of the files."),
        Column("Taken", lambda backup, _: tasks.status_cell(backup, "pointInTime"), description="Its point in time."),
        tasks.REASON,
        AGE,
        Column("Repository", lambda obj, _: tasks.status_cell(obj, "repository"), priority=1, description="Its place."),
        tasks.NODE,
        tasks.MESSAGE,
    )


KIND = KindDefinition.of(BACKUPS, VolumeBackup, strategy=BackupStrategy(), subresources=("status",))
