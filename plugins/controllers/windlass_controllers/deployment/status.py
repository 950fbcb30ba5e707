"""Computes a Deployment's status: the counts, and the conditions Available, Progressing and ReplicaFailure. Pure."""

from collections.abc import Sequence
from datetime import datetime

from windlass import Obj, ObjView
from windlass.apimachinery.meta import get_condition
from windlass.clock import Age, rfc3339, wall_age
from windlass.objects import find_condition, is_condition_true, remove_condition, set_condition
from windlass_controllers.deployment.replicasets import total
from windlass_controllers.deployment.rolling import surge_and_unavailable
from windlass_controllers.pods import wanted_replicas
from windlass_kinds.objects.pods import COMPLETED, PODS_LOST
from windlass_kinds.objects.workloads import is_gated

AVAILABLE = "Available"
PROGRESSING = "Progressing"
FAILURE = "ReplicaFailure"
NEW_AVAILABLE = "NewReplicaSetAvailable"
TIMED_OUT = "ProgressDeadlineExceeded"
PAUSED = "DeploymentPaused"
RESUMED = "DeploymentResumed"
GATED = "DeploymentGated"
ALL_COMPLETED = {"type": COMPLETED, "status": "True", "reason": "PodsCompleted", "message": "Its pods exited with 0."}


def counts(deployment: ObjView, new: Obj | None, all_sets: Sequence[Obj]) -> Obj:
    """Return the counts of the status."""
    available = total(all_sets, "availableReplicas")
    status: Obj = {
        "observedGeneration": deployment["metadata"].get("generation", 0),
        "replicas": total(all_sets, "replicas"),
        "updatedReplicas": total([new], "replicas") if new is not None else 0,
        "readyReplicas": total(all_sets, "readyReplicas"),
        "availableReplicas": available,
        "terminatingReplicas": total(all_sets, "terminatingReplicas"),
        "unavailableReplicas": max(0, sum(map(wanted_replicas, all_sets)) - available),
    }
    collisions = (deployment.get("status") or {}).get("collisionCount")
    if collisions:
        status["collisionCount"] = collisions
    return {
        key: value for key, value in status.items() if value or key in ("observedGeneration", "terminatingReplicas")
    }


def is_complete(deployment: ObjView, status: ObjView) -> bool:
    """Return whether all desired pods are updated and available, and no old pods remain."""
    wanted = wanted_replicas(deployment)
    numbers = [int(status.get(key) or 0) for key in ("updatedReplicas", "replicas", "availableReplicas")]
    seen = int(status.get("observedGeneration") or 0) >= int(deployment["metadata"].get("generation") or 0)
    return numbers == [wanted] * 3 and seen


def plan_status(
    deployment: ObjView,
    new: Obj | None,
    all_sets: Sequence[Obj],
    now: datetime,
    *,
    progress: Obj | None = None,
    age: Age | None = None,
) -> tuple[Obj, float | None]:
    """Return the new status, and the seconds until the progress deadline must be checked.

    `progress` is the reason and message of a Progressing condition caused by this sync, such as a new ReplicaSet.
    """
    status = counts(deployment, new, all_sets)
    moment = rfc3339(now)
    age = age or wall_age(now)
    conditions = _with(_conditions(deployment), _available(deployment, status), moment)
    conditions = _with(conditions, _progressing(deployment, status, new, age, progress), moment)
    failure = find_condition((new.get("status") or {}).get("conditions"), FAILURE) if new is not None else None
    if not failure:
        failures = (get_condition(replica_set, FAILURE) for replica_set in all_sets)
        failure = next((found for found in failures if found is not None), None)
    if failure is None:
        conditions = remove_condition(conditions, FAILURE)
    else:
        update = {key: failure[key] for key in ("type", "status", "reason", "message") if key in failure}
        conditions = _with(conditions, update, moment)
    if new is not None and is_condition_true((new.get("status") or {}).get("conditions"), COMPLETED):
        conditions = _with(conditions, ALL_COMPLETED, moment)
    else:
        conditions = remove_condition(conditions, COMPLETED)
    lost = get_condition(new, PODS_LOST) if new is not None else None
    conditions = _with(conditions, lost, moment) if lost else remove_condition(conditions, PODS_LOST)
    status["conditions"] = conditions
    return status, _seconds_to_deadline(deployment, conditions, status, age)


def _conditions(deployment: ObjView) -> list[Obj]:
    return list((deployment.get("status") or {}).get("conditions") or ())


def _available(deployment: ObjView, status: ObjView) -> Obj:
    _, unavailable = surge_and_unavailable(deployment)
    enough = int(status.get("availableReplicas") or 0) >= wanted_replicas(deployment) - unavailable
    update = (
        {"status": "True", "reason": "MinimumReplicasAvailable", "message": "Deployment has minimum availability."}
        if enough
        else {
            "status": "False",
            "reason": "MinimumReplicasUnavailable",
            "message": "Deployment does not have minimum availability.",
        }
    )
    return {"type": AVAILABLE, **update}


def _with(conditions: Sequence[ObjView], update: ObjView | None, moment: str) -> list[Obj]:
    """Set a condition. `lastUpdateTime` changes with its status or reason, or if `refresh` is true."""
    if update is None:
        return [dict(condition) for condition in conditions]
    wanted = {key: value for key, value in update.items() if key != "refresh"}
    before = find_condition(conditions, wanted["type"])
    same = before is not None and all(before.get(key) == wanted.get(key) for key in ("status", "reason"))
    if same and not update.get("refresh"):
        return [dict(condition) for condition in conditions]
    return set_condition(conditions, {**wanted, "lastUpdateTime": moment}, moment)


def _progressing(deployment: ObjView, status: Obj, new: Obj | None, age: Age, progress: Obj | None) -> Obj | None:
    """Return the Progressing condition to set, None to leave it as it is."""
    before = find_condition(_conditions(deployment), PROGRESSING)
    paused = _paused(deployment, before)
    if paused is not None or deployment["spec"].get("paused"):
        return paused
    if is_gated(deployment) and _has_deadline(deployment):
        return {"type": PROGRESSING, "status": "Unknown", "reason": GATED, "message": "Deployment waits for its gate"}
    if progress is not None:
        return {"type": PROGRESSING, "status": "True", **progress, "refresh": True}
    if not _has_deadline(deployment):
        return None
    subject = (
        f'ReplicaSet "{new["metadata"]["name"]}"'
        if new is not None
        else (f'Deployment "{deployment["metadata"]["name"]}"')
    )
    settled = int(status.get("replicas") or 0) == int(status.get("updatedReplicas") or 0)
    if before is not None and before.get("reason") == NEW_AVAILABLE and settled:
        return None
    if is_complete(deployment, status):
        message = f"{subject} has successfully progressed."
        return _refreshed("True", NEW_AVAILABLE, message)
    if has_progressed(deployment.get("status") or {}, status):
        message = f"{subject} is progressing."
        return _refreshed("True", "ReplicaSetUpdated", message)
    if _is_late(deployment, before, age):
        return {**_refreshed("False", TIMED_OUT, f"{subject} has timed out progressing."), "refresh": False}
    return None


def _refreshed(status: str, reason: str, message: str) -> Obj:
    return {"type": PROGRESSING, "status": status, "reason": reason, "message": message, "refresh": True}


def _paused(deployment: ObjView, before: ObjView | None) -> Obj | None:
    if not _has_deadline(deployment):
        return None
    reason = before.get("reason") if before is not None else None
    paused = bool(deployment["spec"].get("paused"))
    if paused and reason not in {PAUSED, TIMED_OUT}:
        return {"type": PROGRESSING, "status": "Unknown", "reason": PAUSED, "message": "Deployment is paused"}
    if not paused and (reason == PAUSED or (reason == GATED and not is_gated(deployment))):
        return {"type": PROGRESSING, "status": "Unknown", "reason": RESUMED, "message": "Deployment is resumed"}
    return None


def has_progressed(before: ObjView, after: ObjView) -> bool:
    """Return whether more pods are new, fewer are old, or more are ready or available than in the last status."""

    def grew(key: str) -> bool:
        return int(after.get(key) or 0) > int(before.get(key) or 0)

    def old(status: ObjView) -> int:
        return int(status.get("replicas") or 0) - int(status.get("updatedReplicas") or 0)

    return grew("updatedReplicas") or old(after) < old(before) or grew("readyReplicas") or grew("availableReplicas")


def _has_deadline(deployment: ObjView) -> bool:
    seconds = deployment["spec"].get("progressDeadlineSeconds")
    return seconds is not None and seconds != 2**31 - 1  # in Kubernetes, the largest int32 means no deadline


def _overdue_seconds(deployment: ObjView, condition: ObjView, age: Age) -> float:
    since = condition.get("lastUpdateTime") or condition["lastTransitionTime"]
    return age(since) - float(deployment["spec"]["progressDeadlineSeconds"])


def _is_late(deployment: ObjView, condition: ObjView | None, age: Age) -> bool:
    if condition is None or condition.get("reason") == NEW_AVAILABLE:
        return False
    return condition.get("reason") == TIMED_OUT or _overdue_seconds(deployment, condition, age) > 0


def _seconds_to_deadline(deployment: ObjView, conditions: Sequence[ObjView], status: Obj, age: Age) -> float | None:
    condition = find_condition(conditions, PROGRESSING)
    if condition is None or not _has_deadline(deployment) or deployment["spec"].get("paused"):
        return None
    if condition.get("reason") in {NEW_AVAILABLE, TIMED_OUT, GATED} or is_complete(deployment, status):
        return None
    # One second more, so that the deadline has certainly passed at the next sync.
    return max(0.0, -_overdue_seconds(deployment, condition, age)) + 1.0
