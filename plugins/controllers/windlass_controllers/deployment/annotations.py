"""The revision and size annotations of a Deployment's ReplicaSets. Pure."""

from collections.abc import Iterable

from windlass import Obj, ObjView
from windlass.objects import annotations_of
from windlass_kinds.objects.pods import RUNS_ONCE

REVISION = "deployment.kubernetes.io/revision"
REVISION_HISTORY = "deployment.kubernetes.io/revision-history"
DESIRED = "deployment.kubernetes.io/desired-replicas"
MAX = "deployment.kubernetes.io/max-replicas"
_OWN = frozenset(
    {
        REVISION,
        REVISION_HISTORY,
        DESIRED,
        MAX,
        "kubectl.kubernetes.io/last-applied-configuration",
        "deprecated.deployment.rollback.to",
    }
)


def number(obj: ObjView, annotation: str) -> int:
    """Return an annotation as an integer, or 0 if it is missing or invalid."""
    text = annotations_of(obj).get(annotation, "")
    return int(text) if text.isdecimal() else 0


def highest_revision(replica_sets: Iterable[ObjView]) -> int:
    """Return the highest revision among ReplicaSets, 0 for none."""
    return max((number(rs, REVISION) for rs in replica_sets), default=0)


def size_annotations(replicas: int, max_surge: int) -> Obj:
    """Return the annotations that proportional scaling reads later."""
    return {DESIRED: str(replicas), MAX: str(replicas + max_surge)}


def new_set_annotations(deployment: ObjView, replica_set: ObjView | None, revision: int) -> Obj:
    """Return the new ReplicaSet's annotations: the Deployment's, including change-cause, and the revision.

    A ReplicaSet that is reused by a rollback gets a new revision and keeps its old ones in `revision-history`.
    """
    result = dict(annotations_of(replica_set)) if replica_set is not None else {}
    result.pop(RUNS_ONCE, None)  # it has an effect, which must end when the Deployment loses it
    result |= {key: value for key, value in annotations_of(deployment).items() if key not in _OWN}
    before = result.get(REVISION, "")
    if before.isdecimal() and int(before) >= revision:
        return result
    if before:
        history = [item for item in result.get(REVISION_HISTORY, "").split(",") if item]
        result[REVISION_HISTORY] = ",".join([*history, before])
    result[REVISION] = str(revision)
    return result
