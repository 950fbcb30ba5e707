"""Plans a ReplicaSet's pod creations and deletions, and its status. Pure."""

import heapq
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from windlass import Obj
from windlass.apimachinery.meta import is_ready
from windlass.clock import Age, rfc3339, wall_age
from windlass.controllers.keyed import is_same_status
from windlass.objects import (
    annotations_of,
    find_condition,
    is_being_deleted,
    labels_of,
    remove_condition,
    set_condition,
)
from windlass_controllers.pods import (
    Pod,
    is_active,
    phase_of,
    pod_from_template,
    ready_since,
    seconds_until_available,
    wanted_replicas,
)
from windlass_controllers.replicaset.single_runs import find_single_runs, record_single_runs
from windlass_kinds.objects.pods import COMPLETED, RUNS_ONCE, has_completed
from windlass_kinds.objects.workloads import pod_record, recorded_pods

BURST = 500  # kube-controller-manager's limit per sync
DELETION_COST = "controller.kubernetes.io/pod-deletion-cost"
_PHASES = {"Pending": 0, "Unknown": 1}


@dataclass(frozen=True, slots=True)
class ReplicaPlan:
    """The number of pods to create, or the pods to delete."""

    create: int = 0
    delete: Sequence[Obj] = ()


def plan_replicas(replica_set: Mapping[str, Any], owned: Sequence[Obj], now: datetime) -> ReplicaPlan:
    """Compare the desired replicas with the active pods. At most 500 pods change per sync."""
    active = [pod for pod in owned if is_active(pod)]
    completed = completed_pods(replica_set, owned)
    if surplus := [pod for pod in owned if _is_result(pod) and pod["metadata"]["name"] not in completed]:
        return ReplicaPlan(delete=surplus[:BURST])
    runs = find_single_runs(replica_set, owned, completed)
    if runs.surplus:
        return ReplicaPlan(delete=runs.surplus[:BURST])
    missing = wanted_replicas(replica_set) - len(active) - len(completed) - len(runs.lost)
    if missing >= 0:
        return ReplicaPlan(create=min(missing, BURST))
    return ReplicaPlan(delete=rank_for_deletion(active, now, min(-missing, BURST)))


def completed_pods(replica_set: Mapping[str, Any], owned: Sequence[Obj]) -> list[str]:
    """Return the names of the pods that have done a replica's work. The status remembers them after their deletion.

    Scaling down forgets them, so their work is done again when the ReplicaSet is scaled up.
    """
    names = [*recorded_pods(replica_set, COMPLETED), *(pod["metadata"]["name"] for pod in owned if _is_result(pod))]
    return list(dict.fromkeys(names))[: wanted_replicas(replica_set)]


def _is_result(pod: Pod) -> bool:
    return has_completed(pod) and not is_being_deleted(pod)


def _is_terminating(pod: Pod) -> bool:
    return is_being_deleted(pod) and phase_of(pod) not in ("Succeeded", "Failed")


def rank_for_deletion(pods: Sequence[Obj], now: datetime, limit: int = BURST) -> list[Obj]:
    """Return up to `limit` pods in the order in which Kubernetes deletes them.

    Unassigned before assigned; Pending, then Unknown, then Running; not ready before ready; lower deletion cost; more
    siblings on the node; ready for a shorter time; more restarts; younger.
    """
    per_node = Counter(pod["spec"].get("nodeName") for pod in pods if pod["spec"].get("nodeName"))

    def rank(pod: Obj) -> tuple[Any, ...]:
        node = pod["spec"].get("nodeName")
        since = ready_since(pod)
        return (
            bool(node),
            _PHASES.get(phase_of(pod), 2),
            is_ready(pod),
            deletion_cost(pod),
            -per_node[node] if node else 0,
            (now - since).total_seconds() if since else 0.0,
            -restarts(pod),
            _descending(str(pod["metadata"].get("creationTimestamp") or "")),
            str(pod["metadata"].get("name")),
        )

    return heapq.nsmallest(limit, pods, key=rank)  # `sorted` would hold the GIL throughout


def deletion_cost(pod: Pod) -> int:
    """Return the pod's deletion cost annotation, 0 when there is none or it is not a number."""
    text = str(annotations_of(pod).get(DELETION_COST) or "0")
    try:
        return int(text)
    except ValueError:
        return 0


def restarts(pod: Pod) -> int:
    """Return the highest restart count of the pod's containers."""
    statuses = (pod.get("status") or {}).get("containerStatuses") or ()
    return max((int(status.get("restartCount") or 0) for status in statuses), default=0)


def _descending(text: str) -> tuple[int, ...]:
    return tuple(-ord(letter) for letter in text)


def new_pod(replica_set: Mapping[str, Any], suffix: str) -> Obj:
    """Build a pod from the template. Its name is chosen here, so that a retried request creates only one pod."""
    # As with `generateName`, the prefix is cut to 58 characters, so that the name fits in a 63-character DNS label.
    prefix = f"{replica_set['metadata']['name'][:247]}-"
    pod = pod_from_template(replica_set, replica_set["spec"].get("template") or {}, prefix[:58] + suffix, prefix, {})
    if RUNS_ONCE in annotations_of(replica_set):
        pod["metadata"]["annotations"] = {**annotations_of(pod), RUNS_ONCE: annotations_of(replica_set)[RUNS_ONCE]}
    return pod


def plan_status(
    replica_set: Mapping[str, Any],
    owned: Sequence[Obj],
    now: datetime,
    failure: tuple[str, str] | None,
    age: Age | None = None,
) -> tuple[Obj, float | None]:
    """Return the new status, and the seconds until the next ready pod becomes available, or None.

    `failure` is the reason and message of a rejected creation or deletion.
    """
    spec = replica_set["spec"]
    before = replica_set.get("status") or {}
    template_labels = labels_of(spec.get("template") or {})
    active = [pod for pod in owned if is_active(pod)]
    completed = completed_pods(replica_set, owned)
    age = age or wall_age(now)
    waits = [seconds_until_available(pod, int(spec.get("minReadySeconds") or 0), age) for pod in active]
    waits += [0.0] * len(completed)  # a rollout must not wait for them
    status: Obj = {
        "replicas": len(waits),
        "fullyLabeledReplicas": len(completed) + sum(template_labels.items() <= labels_of(p).items() for p in active),
        "readyReplicas": sum(wait is not None for wait in waits),
        "availableReplicas": sum(wait == 0 for wait in waits),
        "terminatingReplicas": sum(map(_is_terminating, owned)) if len(active) < len(owned) else 0,
        "observedGeneration": replica_set["metadata"].get("generation", 0),
    }
    conditions = remove_condition(before.get("conditions"), "ReplicaFailure")
    if failure is not None:
        condition = {"type": "ReplicaFailure", "status": "True", "reason": failure[0], "message": failure[1]}
        known = find_condition(before.get("conditions"), "ReplicaFailure")
        if known is not None and known.get("reason") == failure[0]:
            # Keep the first message. Each error names another pod, and writing it would trigger another attempt.
            condition["message"] = known.get("message") or ""
        conditions = set_condition(before.get("conditions"), condition, rfc3339(now))
    if completed:
        is_all = len(completed) == wanted_replicas(replica_set)
        record = pod_record(COMPLETED, "PodsCompleted", completed, is_true=is_all)
        conditions = set_condition(conditions, record, rfc3339(now))
    else:
        conditions = remove_condition(conditions, COMPLETED)
    conditions = record_single_runs(conditions, find_single_runs(replica_set, owned, completed), rfc3339(now))
    if conditions:
        status["conditions"] = conditions
    return status, min((wait for wait in waits if wait), default=None)


def is_partial_progress(before: Mapping[str, Any], after: Mapping[str, Any]) -> bool:
    """Return whether a status only counts further pods as ready or available: neither the first, nor the last."""
    if not before.get("availableReplicas") or after["readyReplicas"] == after["replicas"]:
        return False
    if any(before.get(name) != after.get(name) for name in ("observedGeneration", "replicas", "conditions")):
        return False
    gains = [int(after[name] - before.get(name, 0)) for name in ("readyReplicas", "availableReplicas")]
    return min(gains) >= 0 and max(gains) > 0


def is_partial_termination(before: Mapping[str, Any], after: Mapping[str, Any]) -> bool:
    """Return whether a status only counts fewer terminating pods, and some remain."""
    remaining = after.get("terminatingReplicas", 0)
    if not 0 < remaining < before.get("terminatingReplicas", 0):
        return False
    return is_same_status({**before, "terminatingReplicas": remaining}, after)
