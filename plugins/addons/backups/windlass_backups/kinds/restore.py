"""The kind VolumeRestore."""

from windlass.kinds import AGE, ApiObject, Bool, Column, Int, KindDefinition, Nested, ObjectSchema, Str
from windlass_backups.kinds import tasks
from windlass_backups.names import RESTORES


class VolumeRestoreSpec(ObjectSchema):
    """What is restored. It cannot be changed."""

    claim_name = tasks.object_name("The PersistentVolumeClaim that waits for the data.", required=True)
    backup_name = tasks.object_name("The VolumeBackup, in the same namespace.", required=True)
    check_only = Bool("Whether to write nothing, and only check that the backup fits into the claim's volume.")


class RestoreSpace(ObjectSchema):
    """What a check has found."""

    device = Str("Identifies the volume's file system on its node. Other volumes may share it.", required=True)
    needed_bytes = Int("What the restore would use.", bits=64, minimum=0)
    spare_bytes = Int("What the file system can spare.", bits=64, minimum=0)


class VolumeRestoreStatus(tasks.TaskStatus):
    """The progress and the result of a restore."""

    space = Nested("The result of `checkOnly`.", RestoreSpace)


class VolumeRestore(ApiObject):
    """The progress of a claim whose `dataSourceRef` is a VolumeBackup. The system creates it."""

    spec = Nested("What is restored.", VolumeRestoreSpec, required=True)
    status = Nested("The progress and the result.", VolumeRestoreStatus)


class RestoreStrategy(tasks.TaskStrategy):
    """Shows the state of a restore."""

    columns = (
        tasks.CLAIM,
        Column("Backup", lambda restore, _: restore["spec"]["backupName"], description="The VolumeBackup."),
        tasks.PHASE,
        tasks.DONE,
        tasks.REASON,
        AGE,
        tasks.NODE,
        tasks.MESSAGE,
    )


KIND = KindDefinition.of(RESTORES, VolumeRestore, strategy=RestoreStrategy(), subresources=("status",))
