"""What VolumeBackup and VolumeRestore share: each is a task of one node."""

from collections.abc import Mapping

from windlass import Obj
from windlass.kinds import Column, FieldError, Int, Nested, ObjectSchema, Str, Strategy, Time, immutable
from windlass_backups.names import FINISHED, MAX_MESSAGE_CHARACTERS, Phase, phase_of

NAME_PATTERN = r"[a-z0-9]([-.a-z0-9]*[a-z0-9])?"
MAX_NAME_LENGTH = 253


def object_name(description: str, *, required: bool = False) -> Str:
    """Return a field that names another object."""
    return Str(description, required=required, pattern=NAME_PATTERN, max_length=MAX_NAME_LENGTH)


class TaskPod(ObjectSchema):
    """The pod through which a node reaches a volume."""

    name = Str("Name of the pod.", required=True)
    uid = Str("UID of the pod.", required=True)
    volume = Str("Name of the entry in the pod's `spec.volumes`.", required=True)


class TaskProgress(ObjectSchema):
    """How much of a volume has been transferred."""

    bytes_done = Int("Bytes that have been processed.", bits=64, minimum=0)
    total_bytes = Int("Bytes to process, as far as they are known.", bits=64, minimum=0)


class TaskStatus(ObjectSchema):
    """The state of a node's task."""

    phase = Str("Pending, Assigned (to a node), Running, Succeeded or Failed.", enum=tuple(map(str, Phase)))
    reason = Str("What it waits for, or why it failed, in CamelCase.", max_length=128)
    message = Str("What it waits for, or why it failed.", max_length=MAX_MESSAGE_CHARACTERS)
    repository = Str("Name of the BackupRepository.")
    cluster_id = Str("Identifies the cluster in the repository. A restored one has its own.", data_key="clusterID")
    namespace_uid = Str("UID of the namespace to which the snapshot belongs.", data_key="namespaceUID")
    snapshot_id = Str("ID of the restic snapshot.", data_key="snapshotID", pattern="[0-9a-f]{64}")
    node = Str("The node that runs restic.")
    pod = Nested("The pod through which the node reaches the volume.", TaskPod)
    volume_name = Str("The PersistentVolume that the node reads or fills.")
    progress = Nested("How much has been transferred.", TaskProgress)
    start_time = Time("When the work began.")
    heartbeat_time = Time("When the node last reported.")
    completion_time = Time("When it succeeded or failed.")


def status_cell(obj: Obj, key: str) -> str:
    """Return a field of the status as a table's cell."""
    return str((obj.get("status") or {}).get(key) or "<none>")


def _percent_done(task: Obj) -> str:
    progress = (task.get("status") or {}).get("progress") or {}
    if phase_of(task) == Phase.SUCCEEDED:
        return "100%"
    if not progress.get("totalBytes"):
        return "<none>"
    return f"{min(100, 100 * progress.get('bytesDone', 0) // progress['totalBytes'])}%"


CLAIM = Column("Claim", lambda obj, _: obj["spec"]["claimName"], description="The PersistentVolumeClaim.")
PHASE = Column("Phase", lambda task, _: str(phase_of(task)), description="Its state.")
DONE = Column("Done", lambda task, _: _percent_done(task), description="How much has been transferred.")
REASON = Column("Reason", lambda obj, _: status_cell(obj, "reason"), description="Why it waits or failed.")
NODE = Column("Node", lambda task, _: status_cell(task, "node"), priority=1, description="The node that runs restic.")
MESSAGE = Column("Message", lambda obj, _: status_cell(obj, "message"), priority=1, description="The details.")


class TaskStrategy(Strategy):
    """A task's spec never changes, and only its status determines what a node does."""

    metadata_written_by_status = ()

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a new spec, and a new result: a node that reports late must not revive a task that has failed."""
        errors = immutable("spec", new["spec"], old["spec"])
        if phase_of(old) in FINISHED:
            errors += immutable("status.phase", str(phase_of(new)), str(phase_of(old)))
        return errors

    def selectable_fields(self, obj: Obj) -> Mapping[str, str]:
        """Let a node watch its own tasks, and a user list those of a claim."""
        return {
            "spec.claimName": (obj.get("spec") or {}).get("claimName", ""),
            "status.node": (obj.get("status") or {}).get("node", ""),
        }
