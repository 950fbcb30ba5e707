"""The state of a VolumeMove, as admission, the controller and the commands read it. Pure."""

from collections.abc import Iterable
from enum import StrEnum

from windlass import Obj, ObjView
from windlass.objects import annotations_of
from windlass_backups.names import GROUP
from windlass_kinds.objects.volumes import claims_of

GATE = f"{GROUP}/move"
"""The scheduling gate of a pod whose claim is being moved."""
FINALIZER = f"{GROUP}/move"
OLD_COPY = f"{GROUP}/old-copy-on"
"""Annotation of the PersistentVolume that a claim had before a move. The value is its node."""
LEFT_UNSENT = f"{GROUP}/left-unsent"
"""Annotation of an old copy: the unsent files that its claim reported when a forced move replaced it."""


class MovePhase(StrEnum):
    """The steps of a move. Pods are stopped from Stopping on, and the claim is replaced only in Switching."""

    PENDING = "Pending"
    PREPARING = "Preparing"
    STOPPING = "Stopping"
    COPYING = "Copying"
    SWITCHING = "Switching"
    SUCCEEDED = "Succeeded"
    FAILED = "Failed"


LOCKING = frozenset({MovePhase.STOPPING, MovePhase.COPYING, MovePhase.SWITCHING})
FINISHED = frozenset({MovePhase.SUCCEEDED, MovePhase.FAILED})


def phase_of(move: ObjView) -> MovePhase:
    """Return the phase of a move."""
    return MovePhase((move.get("status") or {}).get("phase") or MovePhase.PENDING)


def volumes_of(move: ObjView) -> list[Obj]:
    """Return the entries of `status.volumes`."""
    return list((move.get("status") or {}).get("volumes") or ())


def is_live(move: ObjView) -> bool:
    """Return whether a move copies the volume's current data, instead of an existing backup."""
    return not move["spec"].get("fromBackup") and not move["spec"].get("backupName")


def new_class_of(move: ObjView, claim_name: str) -> str:
    """Return the StorageClass that a move gives one of its claims, or '' if the claim keeps its own."""
    return str(move["spec"].get("storageClassName", "")) if claim_name == move["spec"]["claimName"] else ""


def locked_claims(moves: Iterable[ObjView]) -> dict[str, Obj]:
    """Return the entries of the claims that no pod may use, by name."""
    return {entry["claimName"]: entry for move in moves if phase_of(move) in LOCKING for entry in volumes_of(move)}


def claim_names(pod: ObjView) -> set[str]:
    """Return the names of a pod's claims."""
    return {name for name, _ in claims_of(pod)}


def is_gated(pod: ObjView) -> bool:
    """Return whether a pod waits for a move."""
    return {"name": GATE} in (pod["spec"].get("schedulingGates") or ())


def is_old_copy(volume: ObjView) -> bool:
    """Return whether a PersistentVolume was replaced by a move, and has not been given to a claim again."""
    return OLD_COPY in annotations_of(volume) and (volume.get("status") or {}).get("phase") == "Released"
