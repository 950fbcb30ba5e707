"""Plans one step of a Deployment: what to create, scale, annotate and delete, and the status. Pure.

A step makes at most one change that later steps depend on. The next step starts from the observed state.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from windlass import Obj
from windlass.clock import Age
from windlass.objects import annotations_of, find_condition, is_being_deleted
from windlass_controllers.deployment.annotations import (
    REVISION,
    highest_revision,
    new_set_annotations,
    number,
    size_annotations,
)
from windlass_controllers.deployment.replicasets import find_new, new_replica_set, old_sets, plan_cleanup, total
from windlass_controllers.deployment.rolling import (
    Sizes,
    is_resize,
    is_rolling,
    plan_resize,
    size_of_new,
    sizes_of_old,
    surge_and_unavailable,
)
from windlass_controllers.deployment.status import PROGRESSING, is_complete, plan_status
from windlass_controllers.pods import wanted_replicas
from windlass_kinds.objects.pods import RUNS_ONCE
from windlass_kinds.objects.workloads import is_gated

GATE_FAILED = "windlass.dev/gate-failed"


@dataclass(frozen=True, slots=True)
class Observed:
    """The inputs of a step. `old_pods_remain` means that the strategy is Recreate and an old pod has not terminated."""

    deployment: Obj
    replica_sets: Sequence[Obj]
    old_pods_remain: bool
    now: datetime
    age: Age | None = None


@dataclass(slots=True)
class DeploymentPlan:
    """The actions of one step, in order: create, update, delete, and write the revision annotation and the status.

    `replaced` counts the old pods that a rolling update removes.
    """

    create: Obj | None = None
    updates: list[Obj] = field(default_factory=list)
    deletes: list[Obj] = field(default_factory=list)
    revision: str = ""
    status: Obj = field(default_factory=dict)
    events: list[str] = field(default_factory=list)
    again_seconds: float | None = None
    progress: Obj | None = None
    replaced: int = 0


def plan_deployment(observed: Observed, *, keeps_old_pods: bool = False) -> DeploymentPlan:
    """Return the next step. With `keeps_old_pods`, a rolling update removes none."""
    deployment = observed.deployment
    sets = observed.replica_sets
    plan = DeploymentPlan()
    new = find_new(deployment, sets)
    old = old_sets(sets, new)
    if not is_being_deleted(deployment):
        if is_gated(deployment):
            _resize(plan, deployment, _sizes_behind_gate(deployment, new, old), sets)
        elif deployment["spec"].get("paused") or is_resize(deployment, sets):
            _resize(plan, deployment, plan_resize(deployment, new, old), sets)
        elif is_rolling(deployment):
            _roll(plan, deployment, new, old, keeps_old_pods=keeps_old_pods)
        else:
            _recreate(plan, observed, new, old)
        _clean_up(plan, deployment, new, old)
    # The status uses this step's new sizes, so that unavailableReplicas does not lag behind them.
    changed = {rs["metadata"]["uid"]: rs for rs in plan.updates}
    all_sets = [changed.get(rs["metadata"]["uid"], rs) for rs in sets] + ([plan.create] if plan.create else [])
    shown = changed.get(new["metadata"]["uid"], new) if new is not None else None
    plan.status, plan.again_seconds = plan_status(
        deployment, shown, all_sets, observed.now, progress=plan.progress, age=observed.age
    )
    return plan


def _sizes_behind_gate(deployment: Obj, new: Obj | None, old: Sequence[Obj]) -> Sizes:
    """Scale what runs.

    If nothing does, an earlier revision starts only once the gate has failed, and not while it waits.
    """
    sets = [*old, *([new] if new is not None else [])]
    if any(map(wanted_replicas, sets)):
        return plan_resize(deployment, new, old)
    if not sets or GATE_FAILED not in annotations_of(deployment):
        return {}
    last = max(sets, key=lambda rs: number(rs, REVISION))
    if last is new or RUNS_ONCE in annotations_of(last):  # the gate is there to hold back just that work
        return {}
    return {last["metadata"]["uid"]: wanted_replicas(deployment)}


def _clean_up(plan: DeploymentPlan, deployment: Obj, new: Obj | None, old: Sequence[Obj]) -> None:
    settled = not (plan.create or plan.updates) and new is not None
    if settled and (deployment["spec"].get("paused") or is_complete(deployment, deployment.get("status") or {})):
        plan.deletes = plan_cleanup(deployment, old, lambda rs: number(rs, REVISION))


def _resize(plan: DeploymentPlan, deployment: Obj, sizes: Sizes, sets: Sequence[Obj]) -> None:
    surge, _ = surge_and_unavailable(deployment)
    annotations = size_annotations(wanted_replicas(deployment), surge)
    for rs in sets:
        size = sizes.get(rs["metadata"]["uid"], wanted_replicas(rs))
        stale = bool(size) and not annotations.items() <= annotations_of(rs).items()
        if size != wanted_replicas(rs) or stale:
            plan.updates.append(_sized(plan, rs, size, annotations))


def _sized(plan: DeploymentPlan, rs: Obj, size: int, annotations: Mapping[str, str]) -> Obj:
    before = wanted_replicas(rs)
    if size != before:
        verb = "up" if size > before else "down"
        plan.events.append(f"Scaled {verb} replica set {rs['metadata']['name']} from {before} to {size}")
    metadata = {**rs["metadata"], "annotations": {**annotations_of(rs), **annotations}}
    return {**rs, "metadata": metadata, "spec": {**rs["spec"], "replicas": size}}


def _roll(plan: DeploymentPlan, deployment: Obj, new: Obj | None, old: Sequence[Obj], *, keeps_old_pods: bool) -> None:
    if not _bring_up_new(plan, deployment, new, old) and new is not None:
        sizes = {} if keeps_old_pods else sizes_of_old(deployment, new, old)
        shrunk = [rs for rs in old if rs["metadata"]["uid"] in sizes]
        plan.replaced = sum(map(wanted_replicas, shrunk)) - sum(sizes.values())
        _resize(plan, deployment, sizes, old)


def _recreate(plan: DeploymentPlan, observed: Observed, new: Obj | None, old: Sequence[Obj]) -> None:
    sizes = {rs["metadata"]["uid"]: 0 for rs in old if wanted_replicas(rs)}
    if sizes:
        _resize(plan, observed.deployment, sizes, old)
    elif not observed.old_pods_remain:
        _bring_up_new(plan, observed.deployment, new, old)


def _created(name: str) -> Obj:
    return {"reason": "NewReplicaSetCreated", "message": f'Created new replica set "{name}"'}


def _first_progress(deployment: Obj, new: Obj) -> Obj | None:
    """Return the first Progressing condition for a ReplicaSet that exists; None if its new pods are the progress."""
    status = deployment.get("status") or {}
    name = new["metadata"]["name"]
    if total([new], "replicas") > int(status.get("updatedReplicas") or 0):
        return None
    is_younger = (new["metadata"].get("creationTimestamp") or "") >= deployment["metadata"].get("creationTimestamp", "")
    if is_younger and not status.get("observedGeneration"):
        return _created(name)
    return {"reason": "FoundNewReplicaSet", "message": f'Found new replica set "{name}"'}


def _bring_up_new(plan: DeploymentPlan, deployment: Obj, new: Obj | None, old: Sequence[Obj]) -> bool:
    """Create or update the new ReplicaSet. Return whether that creates or deletes pods."""
    surge, _ = surge_and_unavailable(deployment)
    size = size_of_new(deployment, new, old)
    sizes = size_annotations(wanted_replicas(deployment), surge)
    annotations = {**new_set_annotations(deployment, new, highest_revision(old) + 1), **sizes}
    plan.revision = annotations[REVISION]
    if new is None:
        plan.create = new_replica_set(deployment, size, annotations)
        name = plan.create["metadata"]["name"]
        plan.progress = _created(name)
        if size:
            plan.events.append(f"Scaled up replica set {name} from 0 to {size}")
        return True
    if find_condition((deployment.get("status") or {}).get("conditions"), PROGRESSING) is None:
        plan.progress = _first_progress(deployment, new)
    min_ready = deployment["spec"].get("minReadySeconds") or 0
    before = (annotations_of(new), wanted_replicas(new), new["spec"].get("minReadySeconds") or 0)
    if before == (annotations, size, min_ready):
        return False
    update = _sized(plan, new, size, annotations)
    update["spec"]["minReadySeconds"] = min_ready
    plan.updates.append(update)
    return size != wanted_replicas(new)
