"""The lists of pods that a ReplicaSet remembers after their deletion: those that started, completed or were lost.

Kubernetes' status has no field for them, so each list is a condition. Its `message` is a stored format and never a
sentence: pod names, separated by spaces. If the lists moved, the manager of the preceding release would run completed
pods again, during an upgrade or after going back.
"""

from collections.abc import Sequence

from windlass import Obj, ObjView
from windlass.objects import find_condition


def recorded_pods(workload: ObjView, condition_type: str) -> list[str]:
    """Return the names of the pods in a ReplicaSet's record, or in a Deployment's copy of `PodsLost`."""
    status = workload.get("status") or {}
    record = find_condition(status.get("conditions"), condition_type) or {}
    return list(record.get("message", "").split())


def pod_record(condition_type: str, reason: str, names: Sequence[str], *, is_true: bool = True) -> Obj:
    """Return the condition from which `recorded_pods` reads these names."""
    return {"type": condition_type, "status": str(is_true), "reason": reason, "message": " ".join(names)}
