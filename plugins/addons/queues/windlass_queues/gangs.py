"""Reads a Job and its pods as a gang. Pure."""

import math
from collections.abc import Hashable, Sequence

from windlass import ObjView
from windlass.clock import MAX_SKEW_SECONDS, parse_rfc3339
from windlass.objects import find_condition, is_being_deleted, is_condition_true
from windlass.plugin.interfaces.cluster_view import Placement, PodInfo
from windlass_kinds.objects.workloads import ADMITTED
from windlass_queues.model import Gang, Wait
from windlass_queues.names import Reason, is_granted, queue_name

STUCK_SECONDS = 60.0
"""How long after its grace period a terminating pod still counts. One on a dead node may stay for ever."""


def seconds_of(timestamp: str) -> float:
    """Return an API timestamp as seconds since the epoch."""
    return parse_rfc3339(timestamp).timestamp()


def past_seconds(timestamp: str, now: float) -> float:
    """Like `seconds_of`, but a time in the future is long past: it was written before the clock was set back."""
    seconds = seconds_of(timestamp)
    return 0.0 if seconds > now + MAX_SKEW_SECONDS else seconds


def admission_of(job: ObjView) -> ObjView:
    """Return a Job's condition `Admitted`, which is empty until the first plan."""
    return find_condition((job.get("status") or {}).get("conditions"), ADMITTED) or {}


def is_finishing(job: ObjView) -> bool:
    """Return whether a Job will have no more pods."""
    conditions = (job.get("status") or {}).get("conditions")
    outcomes = ("Complete", "Failed", "SuccessCriteriaMet", "FailureTarget")
    return is_being_deleted(job) or any(is_condition_true(conditions, outcome) for outcome in outcomes)


def is_stopping(job: ObjView) -> bool:
    """Return whether a Job's pods on nodes are to be deleted."""
    return bool(admission_of(job).get("reason") == Reason.STOPPING)


def pods_to_stop(job: ObjView, pods: Sequence[Placement]) -> list[Placement]:
    """Return the pods that still have to be deleted because the Job was stopped."""
    if not is_stopping(job):
        return []
    return [placement for placement in pods if placement.node_name and not is_being_deleted(placement.pod.obj)]


def read_gang(job: ObjView, pods: Sequence[Placement], queue: ObjView | None, sequence: int, now: float) -> Gang:
    """Return a Job's gang. `pods` are those that the scheduler knows; the pending ones have no node."""
    pending = [pod for pod, node_name in pods if not node_name]
    on_nodes = [placement for placement in pods if placement.node_name]
    placed = [placement for placement in on_nodes if not is_being_deleted(placement.pod.obj)]
    leaving = [placement for placement in on_nodes if _is_terminating(placement.pod, now)]
    is_leaving = is_being_deleted(job) or bool(pods_to_stop(job, pods))
    if is_leaving:
        placed, leaving = [], [*placed, *leaving]
    succeeded = (job.get("status") or {}).get("succeeded") or 0
    size = 0 if is_leaving else _size(job, succeeded, len(pending) + len(placed))
    return Gang(
        uid=job["metadata"]["uid"],
        queue=queue_name(job) or "",
        size=size,
        created=past_seconds(job["metadata"]["creationTimestamp"], now),
        sequence=sequence,
        priority=min((placement.pod.priority for placement in pods), default=0),
        deadline_seconds=job["spec"].get("activeDeadlineSeconds") or math.inf,
        started=_started(job, now) if placed else now,
        pending=pending if size else (),
        placed=placed,
        leaving=leaving,
        has_succeeded_pods=bool(succeeded),
        obstacle=_obstacle(job, queue),
        shape=_shape(pending),
    )


def has_claims(pod: PodInfo) -> bool:
    """Return whether a pod's placement depends on volumes or ResourceClaims."""
    return bool(pod.requirements.claims or pod.obj["spec"].get("resourceClaims"))


def _started(job: ObjView, now: float) -> float:
    condition = admission_of(job)
    if condition.get("status") != "True" or not condition.get("lastTransitionTime"):
        return now
    return seconds_of(max(condition["lastTransitionTime"], job["status"].get("startTime") or ""))


def _is_terminating(pod: PodInfo, now: float) -> bool:
    due = pod.obj["metadata"].get("deletionTimestamp")
    return bool(due) and now < seconds_of(due) + STUCK_SECONDS


def _size(job: ObjView, succeeded: int, active: int) -> int:
    """Return how many pods the Job controller keeps."""
    spec = job["spec"]
    if spec.get("suspend") or is_finishing(job):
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


def _obstacle(job: ObjView, queue: ObjView | None) -> Wait | None:
    name, namespace = queue_name(job), job["metadata"]["namespace"]
    if queue is None:
        return Wait(Reason.NO_QUEUE, f'Queue "{name}" does not exist')
    if not is_granted(queue, namespace):
        return Wait(Reason.NOT_GRANTED, f'Queue "{name}" is not granted to namespace {namespace}')
    if is_stopping(job):  # the reason must change before new pods are bound, or they would be deleted too
        return Wait(Reason.PODS, "waits for its pods to be replaced")
    return None


def _shape(pods: Sequence[PodInfo]) -> Hashable:
    if not pods or any(has_claims(pod) or pod.obj["spec"].get("schedulingGates") for pod in pods):
        return object()
    needs = pods[0].requirements
    rules = needs.node_selector, pods[0].obj["spec"].get("affinity"), needs.topology_spread_constraints
    resources = tuple(needs.requests.items()), needs.device_share, needs.host_ports
    return len(pods), needs.namespace, needs.scheduler_name, needs.tolerations, resources, repr(rules)
