"""How far an object is from ready, by the rules of `kubectl rollout status`. Pure."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from windlass.apimachinery.meta import annotations_of, get_condition, is_condition_true
from windlass.apimachinery.types import Obj
from windlass.apis.rollout_gates import FAILED, WAITING, is_gated


class Progress(NamedTuple):
    """The state of a rollout.

    `failed` means that it will never be `done`, and `runs` that it has pods that may yet crash.
    """

    message: str
    done: bool = False
    failed: bool = False
    runs: bool = False


def is_observed(obj: Obj) -> bool:
    """Return whether an object's status describes its current spec. Jobs and pods report no generation."""
    if obj["kind"] in ("Job", "Pod", "CustomResourceDefinition"):
        return True
    return bool((obj.get("status") or {}).get("observedGeneration", 0) >= obj["metadata"].get("generation", 0))


def progress_of(obj: Obj) -> Progress:
    """Return the progress of an object whose group and kind are in `KINDS`."""
    if obj["metadata"].get("deletionTimestamp"):
        return Progress("is being deleted", failed=True)
    if obj["kind"] in ("DaemonSet", "Deployment", "Job") and is_gated(obj):
        annotations = annotations_of(obj)
        return Progress(annotations.get(WAITING) or annotations.get(FAILED) or "waiting for the rollout to start")
    if not is_observed(obj):
        return Progress("waiting for its controller")
    return KINDS[obj["apiVersion"].rpartition("/")[0], obj["kind"]](obj, obj.get("status") or {})


def describe_condition(obj: Obj, *types: str, status: str = "True") -> str:
    """Return `Reason: message` of the first of these conditions that has the status, or ''."""
    for condition_type in types:
        condition = get_condition(obj, condition_type)
        if condition is not None and condition.get("status") == status:
            return f"{condition.get('reason') or condition_type}: {condition.get('message', '')}".removesuffix(": ")
    return ""


def _replicas(wanted: int, *, updated: int, available: int, old: int = 0) -> Progress:
    if updated < wanted:
        return Progress(f"{updated} of {wanted} pods updated")
    if old > 0:
        return Progress(f"{old} old pods still to be replaced")
    return Progress(f"{min(available, wanted)} of {wanted} pods available", done=available >= wanted, runs=wanted > 0)


def _deployment(obj: Obj, status: Obj) -> Progress:
    if obj["spec"].get("paused"):
        return Progress("paused", done=True)
    wanted = obj["spec"]["replicas"]
    if is_condition_true(status.get("conditions"), "Completed") and status.get("replicas") == wanted:
        return Progress("complete", done=True)
    if is_condition_true(status.get("conditions"), "PodsLost"):
        return Progress("a pod that runs only once has ended before it completed", failed=True)
    return _replicas(
        wanted,
        updated=status.get("updatedReplicas", 0),
        available=status.get("availableReplicas", 0),
        old=status.get("replicas", 0) - wanted,
    )


def _replica_set(obj: Obj, status: Obj) -> Progress:
    wanted = obj["spec"]["replicas"]
    return _replicas(wanted, updated=wanted, available=status.get("availableReplicas", 0))


def _stateful_set(obj: Obj, status: Obj) -> Progress:
    wanted = obj["spec"]["replicas"]
    strategy = obj["spec"].get("updateStrategy") or {}
    exempt = wanted if strategy.get("type") == "OnDelete" else (strategy.get("rollingUpdate") or {}).get("partition", 0)
    return _replicas(
        wanted,
        updated=status.get("updatedReplicas", 0) + exempt,
        available=status.get("availableReplicas", 0),
        old=status.get("replicas", 0) - wanted,
    )


def _daemon_set(obj: Obj, status: Obj) -> Progress:
    wanted = status.get("desiredNumberScheduled", 0)
    on_delete = (obj["spec"].get("updateStrategy") or {}).get("type") == "OnDelete"
    updated = wanted if on_delete else status.get("updatedNumberScheduled", 0)
    return _replicas(wanted, updated=updated, available=status.get("numberAvailable", 0))


def _job(obj: Obj, status: Obj) -> Progress:
    if failure := describe_condition(obj, "Failed", "FailureTarget"):
        return Progress(failure, failed=True)
    if is_condition_true(status.get("conditions"), "Complete"):
        return Progress("complete", done=True)
    if obj["spec"].get("suspend"):
        return Progress("suspended", done=True)
    failed = f", {status['failed']} failed" if status.get("failed") else ""
    return Progress(f"{status.get('succeeded', 0)} of {obj['spec'].get('completions', 1)} pods succeeded{failed}")


def _pod(_obj: Obj, status: Obj) -> Progress:
    phase = status.get("phase", "Pending")
    if phase in ("Succeeded", "Failed"):
        return Progress(phase.lower(), done=phase == "Succeeded", failed=phase == "Failed")
    if is_condition_true(status.get("conditions"), "Ready"):
        return Progress("ready", done=True, runs=True)
    return Progress("running, not ready" if phase == "Running" else phase.lower())


def _definition(obj: Obj, status: Obj) -> Progress:
    if conflict := describe_condition(obj, "NamesAccepted", status="False"):
        return Progress(conflict, failed=True)
    established = is_condition_true(status.get("conditions"), "Established")
    return Progress("established" if established else "not established", done=established)


KINDS: Mapping[tuple[str, str], Callable[[Obj, Obj], Progress]] = {
    ("", "Pod"): _pod,
    ("", "ReplicationController"): _replica_set,
    ("apiextensions.k8s.io", "CustomResourceDefinition"): _definition,
    ("apps", "DaemonSet"): _daemon_set,
    ("apps", "Deployment"): _deployment,
    ("apps", "ReplicaSet"): _replica_set,
    ("apps", "StatefulSet"): _stateful_set,
    ("batch", "Job"): _job,
}
"""The kinds that have a rollout. Objects of other kinds are ready once they are stored."""
