"""Plans one step for the Compose workloads of a namespace. Pure."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field

from windlass import Obj
from windlass.objects import annotations_of, get_controller_of, is_being_deleted
from windlass_compose.markers import GATE, GATE_FAILED, GATE_OPENED, GATE_WAITING, REPLACES
from windlass_compose.rollouts.dependencies import Observed, Obstacle, unmet_dependencies
from windlass_compose.rollouts.pods import is_finished, service_of
from windlass_compose.rollouts.pulls import pulling_pods, unfinished_pull
from windlass_kinds.objects.workloads import is_gated

MAX_MESSAGE = 1000


@dataclass(slots=True)
class Plan:
    """`annotate` has workloads with the changes of their annotations, where None removes one."""

    create: list[Obj] = field(default_factory=list)
    delete: list[Obj] = field(default_factory=list)
    annotate: list[tuple[Obj, dict[str, str | None]]] = field(default_factory=list)
    is_waiting: bool = False


def plan_gates(observed: Observed, pulling: Mapping[str, Obj], rejected: Collection[str] = ()) -> Plan:
    """Return the next step. `pulling` has the pods that pull images by name, and `rejected` those that cannot be created."""
    plan = Plan()
    needed: set[str] = set()
    replaced = {uid for found in observed.workloads.values() for uid in annotations_of(found).get(REPLACES, "").split()}
    for workload in observed.workloads.values():
        is_replaced = workload["metadata"]["uid"] in replaced
        if is_being_deleted(workload) or not (is_replaced or GATE in annotations_of(workload)):
            continue
        if is_replaced or _is_superseded(workload, observed):
            plan.delete.append(workload)
        elif is_gated(workload):
            pulls = [pod for pod in pulling_pods(workload, observed.pods_of(workload)) if _name(pod) not in rejected]
            needed.update(map(_name, pulls))
            plan.create += [pod for pod in pulls if _name(pod) not in pulling]
            obstacles = [*unmet_dependencies(workload, observed), *_earlier_runs(workload, observed)]
            obstacles += filter(None, (unfinished_pull(pulling.get(_name(pod), pod)) for pod in pulls))
            _record(plan, workload, obstacles)
    plan.delete += [pod for name, pod in pulling.items() if name not in needed and not is_being_deleted(pod)]
    return plan


def _name(obj: Obj) -> str:
    return str(obj["metadata"]["name"])


def _is_superseded(workload: Obj, observed: Observed) -> bool:
    """Return whether a later Job has replaced this one. Once it is deleted, a return to its revision runs it again."""
    return workload["kind"] == "Job" and any(
        other["kind"] == "Job"
        and service_of(other) == service_of(workload)
        and GATE in annotations_of(other)
        and not is_being_deleted(other)
        and other["metadata"]["creationTimestamp"] > workload["metadata"]["creationTimestamp"]
        for other in observed.workloads.values()
    )


def _earlier_runs(workload: Obj, observed: Observed) -> Iterator[Obstacle]:
    """Keep two migrations from running at once."""
    for pod in observed.pods_of(workload) if workload["kind"] == "Job" else ():
        owner = get_controller_of(pod) or {}
        if owner.get("kind") == "Job" and owner["uid"] != workload["metadata"]["uid"] and not is_finished(pod):
            yield Obstacle(f"waiting for pod {_name(pod)} of the previous run to stop")


def _record(plan: Plan, workload: Obj, obstacles: list[Obstacle]) -> None:
    annotations = annotations_of(workload)
    wanted: dict[str, str | None] = {GATE_WAITING: None, GATE_FAILED: None}
    if obstacles:
        plan.is_waiting = True
        worst = max(obstacles, key=lambda obstacle: obstacle.is_failure)
        wanted[GATE_FAILED if worst.is_failure else GATE_WAITING] = worst.message[:MAX_MESSAGE]
    else:
        wanted[GATE_OPENED] = annotations[GATE]
    if any(annotations.get(key) != value for key, value in wanted.items()):
        plan.annotate.append((workload, wanted))
