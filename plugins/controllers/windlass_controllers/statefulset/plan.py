"""Plans a StatefulSet's next steps, for ordered or parallel pod management. Pure.

In ordered mode, missing pods are created from the lowest ordinal up, and each must be available before the next. Then
excess pods are deleted from the highest ordinal down. Then outdated pods are replaced from the highest ordinal down to
the partition.

A plan's cost depends on the pods that exist, and never on `replicas`, which may be 2**31 - 1.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice

from windlass import Obj, ObjView
from windlass.apimachinery.meta import is_ready
from windlass.clock import Age
from windlass.objects import is_being_deleted
from windlass_controllers.pods import phase_of, pod_count, seconds_until_available
from windlass_controllers.replicaset.plan import BURST
from windlass_controllers.statefulset.identity import has_revision, ordinal_of, ordinals


@dataclass(frozen=True, slots=True)
class Revisions:
    """The current and the update revision. They are the same unless an update is in progress."""

    current: Obj
    update: Obj


@dataclass(slots=True)
class StatefulPlan:
    """The ordinals to create, each with its revision, and the pods to delete."""

    create: list[tuple[int, Obj]] = field(default_factory=list)
    delete: list[Obj] = field(default_factory=list)
    again_seconds: float | None = None


@dataclass(frozen=True, slots=True)
class _Set:
    """A StatefulSet and its pods at one moment."""

    spec: ObjView
    wanted: range
    held: Mapping[int, Obj]
    revisions: Revisions
    age: Age

    @property
    def ordered(self) -> bool:
        return bool(self.spec.get("podManagementPolicy", "OrderedReady") == "OrderedReady")

    @property
    def partition(self) -> int:
        rolling = (self.spec.get("updateStrategy") or {}).get("rollingUpdate") or {}
        return int(rolling.get("partition") or 0)

    @property
    def rolling(self) -> bool:
        return bool((self.spec.get("updateStrategy") or {}).get("type", "RollingUpdate") == "RollingUpdate")

    @property
    def present(self) -> list[int]:
        """The wanted ordinals that have a pod, in ascending order."""
        return sorted(ordinal for ordinal in self.held if ordinal in self.wanted)

    def wait(self, pod: ObjView) -> float | None:
        return seconds_until_available(pod, int(self.spec.get("minReadySeconds") or 0), self.age)

    def healthy(self, pod: ObjView) -> bool:
        return not is_being_deleted(pod) and phase_of(pod) == "Running" and self.wait(pod) == 0

    def is_updated(self, pod: ObjView) -> bool:
        return has_revision(pod, self.revisions.update)


def plan_pods(stateful_set: ObjView, pods: Sequence[Obj], revisions: Revisions, age: Age) -> StatefulPlan:
    """Return the next steps. `pods` are the owned pods; those whose names have no ordinal are ignored."""
    numbered = ((ordinal_of(stateful_set, pod), pod) for pod in pods)
    held = {ordinal: pod for ordinal, pod in numbered if ordinal is not None}
    state = _Set(stateful_set["spec"], ordinals(stateful_set), held, revisions, age)
    plan = StatefulPlan()
    waits = [wait for wait in map(state.wait, held.values()) if wait]
    plan.again_seconds = min(waits, default=None)
    if _fill(state, plan) and _shrink(state, plan):
        _update(state, plan)
    return plan


def _revision_for(state: _Set, ordinal: int) -> Obj:
    """Return the revision for a missing pod. Ordinals below the partition get the old one."""
    held_back = state.rolling and ordinal - state.wanted.start < state.partition
    return state.revisions.current if held_back else state.revisions.update


def _fill(state: _Set, plan: StatefulPlan) -> bool:
    """Plan the pods that should exist. Return whether the next phase may start."""
    absent = islice((ordinal for ordinal in state.wanted if ordinal not in state.held), BURST)
    for ordinal in sorted([*state.present, *absent]):
        pod = state.held.get(ordinal)
        if pod is None:
            plan.create.append((ordinal, _revision_for(state, ordinal)))
            if state.ordered:
                return False
            continue
        if phase_of(pod) in {"Failed", "Succeeded"} and not is_being_deleted(pod):
            plan.delete.append(pod)
            if state.ordered:
                return False
            continue
        if state.ordered and not state.healthy(pod):
            return False
    return True


def _shrink(state: _Set, plan: StatefulPlan) -> bool:
    """Delete pods outside the desired ordinals, the highest first. Return whether the next phase may start."""
    condemned = sorted((n for n in state.held if n not in state.wanted), reverse=True)
    unhealthy = [n for n in sorted(state.held) if not state.healthy(state.held[n])]
    first_unhealthy = unhealthy[0] if unhealthy else None
    for ordinal in condemned:
        pod = state.held[ordinal]
        if is_being_deleted(pod):
            if state.ordered:
                return False
            continue
        if state.ordered and not state.healthy(pod) and ordinal != first_unhealthy:
            return False
        plan.delete.append(pod)
        if state.ordered:
            return False
    return not condemned


def _update(state: _Set, plan: StatefulPlan) -> None:
    """Delete outdated pods, the highest ordinal first, as far as maxUnavailable allows."""
    if not state.rolling:
        return
    rolling = (state.spec.get("updateStrategy") or {}).get("rollingUpdate") or {}
    allowed = max(1, pod_count(rolling.get("maxUnavailable", 1), len(state.wanted)))
    lowest = state.wanted.start + state.partition
    missing = len(state.wanted) - sum(state.healthy(state.held[n]) for n in state.present)
    failed = {pod["metadata"]["name"] for pod in plan.delete}
    for ordinal in reversed(state.present):
        pod = state.held[ordinal]
        if ordinal < lowest or pod["metadata"]["name"] in failed:
            continue
        if state.is_updated(pod):
            if not state.healthy(pod) and allowed == 1:
                return
            continue
        if is_being_deleted(pod):
            return
        if not state.healthy(pod):
            plan.delete.append(pod)  # it is already unavailable
            if allowed == 1:
                return
            continue
        if missing >= allowed:
            return
        missing += 1
        plan.delete.append(pod)


def plan_status(stateful_set: ObjView, pods: Sequence[Obj], revisions: Revisions, collisions: int, age: Age) -> Obj:
    """Return the status. Once an update has reached every pod, its revision becomes the current one."""
    spec = stateful_set["spec"]
    before = stateful_set.get("status") or {}
    alive = [pod for pod in pods if ordinal_of(stateful_set, pod) is not None]
    counted = [pod for pod in alive if not is_being_deleted(pod)]
    seconds = int(spec.get("minReadySeconds") or 0)
    ready = [pod for pod in alive if phase_of(pod) == "Running" and is_ready(pod)]
    status: Obj = {
        "replicas": len(alive),
        "readyReplicas": len(ready),
        "availableReplicas": sum(seconds_until_available(pod, seconds, age) == 0 for pod in ready),
        "currentReplicas": sum(has_revision(pod, revisions.current) for pod in counted),
        "updatedReplicas": sum(has_revision(pod, revisions.update) for pod in counted),
        "currentRevision": revisions.current["metadata"]["name"],
        "updateRevision": revisions.update["metadata"]["name"],
        "observedGeneration": stateful_set["metadata"].get("generation", 0),
        "collisionCount": collisions,
    }
    whole = len(ordinals(stateful_set))
    rolling = (spec.get("updateStrategy") or {}).get("type", "RollingUpdate") == "RollingUpdate"
    if rolling and status["updatedReplicas"] == status["replicas"] == status["readyReplicas"] == whole:
        status |= {"currentReplicas": status["updatedReplicas"], "currentRevision": status["updateRevision"]}
    if before.get("conditions"):
        status["conditions"] = before["conditions"]
    return status
