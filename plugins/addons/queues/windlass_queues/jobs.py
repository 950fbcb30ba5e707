"""Reads facts from Jobs and pods. Pure."""

from windlass import ObjView
from windlass.apis.resources import JOBS
from windlass.clock import MAX_SKEW_SECONDS, parse_rfc3339
from windlass.objects import find_condition, get_condition, get_controller_of, is_being_deleted, is_condition_true
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass_kinds.objects.workloads import ADMITTED, is_gated
from windlass_queues.names import Reason

_OUTCOMES = frozenset({"Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"})
_GENERATED_LABELS = ("job-name", "controller-uid", "job-completion-index")


def seconds_of(timestamp: str) -> float:
    """Return an API timestamp as seconds since the epoch."""
    return parse_rfc3339(timestamp).timestamp()


def past_seconds(timestamp: str, now: float) -> float:
    """Like `seconds_of`, but a time in the future is long past: it was written before the clock was set back."""
    seconds = seconds_of(timestamp)
    return 0.0 if seconds > now + MAX_SKEW_SECONDS else seconds


def admission_of(job: ObjView) -> ObjView:
    """Return a Job's condition `Admitted`, which is empty until the first plan."""
    return get_condition(job, ADMITTED) or {}


def is_admitted(job: ObjView) -> bool:
    """Return whether a Job has been started, and not been made to wait since."""
    return admission_of(job).get("status") == "True"


def is_externally_managed(job: ObjView) -> bool:
    """Return whether another controller than the Job controller creates a Job's pods, at a time of its own choice."""
    return job["spec"].get("managedBy") not in (None, "kubernetes.io/job-controller")


def is_finishing(job: ObjView) -> bool:
    """Return whether a Job will have no more pods."""
    conditions = (job.get("status") or {}).get("conditions") or ()
    true_types = {condition["type"] for condition in conditions if condition.get("status") == "True"}
    return is_being_deleted(job) or not _OUTCOMES.isdisjoint(true_types)


def is_stopping(job: ObjView) -> bool:
    """Return whether all of a Job's pods are to be deleted."""
    return bool(admission_of(job).get("reason") == Reason.STOPPING)


def started_at(job: ObjView, now: float) -> float:
    """Return when a Job's deadline began to count, or the present if it does not count."""
    condition = admission_of(job)
    if condition.get("status") != "True" or not condition.get("lastTransitionTime"):
        return now
    return seconds_of(max(condition["lastTransitionTime"], job["status"].get("startTime") or ""))


def size_of(job: ObjView, succeeded: int, active: int) -> int:
    """Return how many pods the Job controller would keep."""
    spec = job["spec"]
    if spec.get("suspend") or is_gated(job) or is_finishing(job):
        return 0
    parallelism: int = spec.get("parallelism", 1)
    if spec.get("completions") is None:
        return active if succeeded else parallelism
    failed_indexes = _count_indexes((job.get("status") or {}).get("failedIndexes") or "")
    return max(0, min(parallelism, int(spec["completions"]) - succeeded - failed_indexes))


def _count_indexes(ranges: str) -> int:
    """Return the number of indexes in a list such as `1,3-5`."""
    bounds = [part.split("-") for part in ranges.split(",") if part]
    return sum(int(ends[-1]) - int(ends[0]) + 1 for ends in bounds)


def job_reference(pod: ObjView) -> ObjView | None:
    """Return a pod's reference to its Job."""
    owner = get_controller_of(pod)
    return owner if owner and owner["kind"] == "Job" and owner["apiVersion"] == JOBS.api_version else None


def unready_since(pod: ObjView) -> str | None:
    """Return since when a pod is not ready, or None if it is. A container that has succeeded counts as ready."""
    status = pod.get("status") or {}
    conditions = status.get("conditions")
    containers = status.get("containerStatuses")
    if is_condition_true(conditions, "Ready"):
        return None
    if status.get("phase") == "Running" and all(map(_is_ready, containers or ())):
        return None
    condition = find_condition(conditions, "Ready") or find_condition(conditions, "PodScheduled") or {}
    return str(condition.get("lastTransitionTime") or pod["metadata"]["creationTimestamp"])


def _is_ready(container: ObjView) -> bool:
    return bool(container.get("ready") or ((container.get("state") or {}).get("terminated") or {}).get("exitCode") == 0)


def has_same_shape(pod: PodInfo, other: PodInfo) -> bool:
    """Return whether two pods fit in the same places."""
    return _shape(pod) == _shape(other)


def shape_of(pod: PodInfo) -> str:
    """Return a text that is equal for pods that fit in the same places."""
    return repr(_shape(pod))


def _shape(pod: PodInfo) -> tuple[object, ...]:
    needs = pod.requirements
    spec = pod.obj["spec"]
    labels = {key: value for key, value in needs.labels.items() if not key.endswith(_GENERATED_LABELS)}
    resources = needs.requests, needs.device_share, needs.host_ports, needs.claims
    rules = needs.node_selector, needs.tolerations, spec.get("affinity"), needs.topology_spread_constraints
    unique = pod.uid if spec.get("resourceClaims") or spec.get("schedulingGates") else ""
    return needs.namespace, needs.scheduler_name, labels, resources, rules, unique
