"""The gates that hold back the pods of a workload, or a Job's deadline, until another controller opens them.

They are annotations, so a manifest with a gate also runs on Kubernetes, which does not wait.
"""

from windlass.apimachinery.meta import annotations_of, get_condition
from windlass.apimachinery.types import ObjView

GATE = "windlass.dev/gate"
RESTORED_PREFIX = "restored-"
"""A rollback puts this before a gate's value. The gate must then not wait for a Job, because none is run."""
OPENED = "windlass.dev/gate-opened"
WAITING = "windlass.dev/gate-waiting"
"""Why the gate is still closed, for users."""
FAILED = "windlass.dev/gate-failed"
"""Why the gate has failed, for users."""
AWAITS_ADMISSION = "windlass.dev/awaits-admission"
ADMITTED = "Admitted"
"""The deadline of a Job with the annotation counts only while this condition is true."""
ADMITTED_PODS = "windlass.dev/admitted-pods"
"""The Job controller creates no pod while a Job has this many."""
MAX_DIGITS = 10


def is_gated(workload: ObjView) -> bool:
    """Return whether a Deployment, DaemonSet or Job has a gate that was not opened for its present value."""
    annotations = annotations_of(workload)
    return GATE in annotations and annotations[GATE] != annotations.get(OPENED)


def admitted_pods(job: ObjView) -> int | None:
    """Return up to how many active pods the Job controller may create, or None if only the spec limits that."""
    text = annotations_of(job).get(ADMITTED_PODS, "")
    return int(text) if text.isdecimal() and len(text) <= MAX_DIGITS else None


def deadline_start(job: ObjView, start_time: str | None) -> str | None:
    """Return when a Job's `activeDeadlineSeconds` began to count, or None if it does not count."""
    if AWAITS_ADMISSION not in annotations_of(job):
        return start_time
    condition = get_condition(job, ADMITTED) or {}
    if condition.get("status") != "True":
        return None
    return max(start_time or "", condition.get("lastTransitionTime") or "") or None
