"""The kind VolumeMove."""

from windlass import Obj
from windlass.kinds import (
    AGE,
    ApiObject,
    Bool,
    Column,
    FieldError,
    KindDefinition,
    ListOf,
    Nested,
    ObjectSchema,
    Str,
    Strategy,
    Time,
    immutable,
)
from windlass_backups.kinds import tasks
from windlass_backups.names import MOVES


class VolumeMoveSpec(ObjectSchema):
    """What is moved, and where to. It cannot be changed."""

    claim_name = tasks.object_name(
        "The PersistentVolumeClaim. The other claims that its pods have on that node move too.", required=True
    )
    node_name = tasks.object_name("The target. By default, the scheduler chooses another node that suits the pods.")
    storage_class_name = tasks.object_name(
        "Another StorageClass for this claim. Its pods then need no other node, so their other claims may stay."
    )
    from_backup = Bool("Whether to treat the node as lost: use the last good backups, and lose what was written since.")
    backup_name = tasks.object_name("A VolumeBackup that replaces the data of this claim alone, on the same node.")
    force = Bool(
        "Whether to ignore PodDisruptionBudgets, delete pods without a controller, and accept an empty backup."
    )


class MovedVolume(ObjectSchema):
    """One claim of a move."""

    claim_name = Str("Name of the claim.", required=True)
    claim_uid = Str("UID of the claim before the move.", data_key="claimUID", required=True)
    old_volume = Str("The PersistentVolume that it had, which is kept.", required=True)
    backup_name = Str("The VolumeBackup that is restored.", required=True)
    warnings = ListOf("Why that may not be the backup that you want, and what the new volume lacks of it.", Str(""))
    new_volume = Str("The PersistentVolume that it gets.")
    new_claim = Str("The claim that replaces it, as JSON.")


class VolumeMoveStatus(ObjectSchema):
    """The progress and the result of a move."""

    phase = Str("Pending, Preparing, Stopping, Copying, Switching, Succeeded or Failed.")
    phase_time = Time("When the phase began.")
    reason = Str("What it waits for, or why it failed, in CamelCase.")
    message = Str("What it waits for, or why it failed.")
    source_node = Str("The node that has the old volumes.")
    node = Str("The node that gets the new volumes.")
    volumes = ListOf("The claims that move together.", MovedVolume)


class VolumeMove(ApiObject):
    """Moves the data of a claim to another node or StorageClass, through a backup.

    The claim keeps its name, and its pods are replaced.
    Deleting it cancels a move that has not reached the phase Switching.
    """

    spec = Nested("What is moved, and where to.", VolumeMoveSpec, required=True)
    status = Nested("The progress and the result.", VolumeMoveStatus)


class MoveStrategy(Strategy):
    """Shows the state of a move."""

    columns = (
        tasks.CLAIM,
        Column("From", lambda move, _: tasks.status_cell(move, "sourceNode"), description="The old node."),
        Column("To", lambda move, _: tasks.status_cell(move, "node"), description="The new node."),
        Column("Phase", lambda move, _: tasks.status_cell(move, "phase"), description="The current step."),
        tasks.REASON,
        AGE,
        tasks.MESSAGE,
    )

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a new spec."""
        return immutable("spec", new["spec"], old["spec"])


KIND = KindDefinition.of(MOVES, VolumeMove, strategy=MoveStrategy(), subresources=("status",))
