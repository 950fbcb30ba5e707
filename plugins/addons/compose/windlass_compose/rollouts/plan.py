"""Plans one step for the Compose workloads of a namespace. Pure."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from windlass import Obj
from windlass.objects import annotations_of, is_being_deleted
from windlass_compose.markers import CREATED, GATE, GATE_FAILED, GATE_OPENED, GATE_WAITING
from windlass_compose.rollouts.dependencies import Observed, Obstacle, unmet_dependencies
from windlass_compose.rollouts.pulls import pulling_pods, unfinished_pull
from windlass_compose.rollouts.replacements import earlier_runs, is_superseded, misplaced_pods, pods_in_the_way
from windlass_compose.rollouts.restarts import plan_limits, plan_single_runs
from windlass_kinds.objects.workloads import is_gated

MAX_MESSAGE = 1000
RECHECK_SECONDS = 5.0
"""A dependency becomes unhealthy with time alone, which no event reports."""


@dataclass(slots=True)
class Plan:
    """`annotate` has objects with the changes of their annotations, where None removes one."""

    create: list[Obj] = field(default_factory=list)
    delete: list[Obj] = field(default_factory=list)
    annotate: list[tuple[Obj, dict[str, str | None]]] = field(default_factory=list)
    stop: list[Obj] = field(default_factory=list)
    """Pods of a revision that must stop before the next one is ready."""
    again_seconds: list[float] = field(default_factory=list)


def plan_gates(observed: Observed, pulling: Mapping[str, Obj], rejected: Collection[str] = ()) -> Plan:
    """Return the next step.

    `pulling` has the existing pods that pull images, by name. `rejected` names those that could not be created.
    """
    plan = Plan()
    needed: set[str] = set()
    for workload in observed.workloads.values():
        if is_being_deleted(workload):
            continue
        if is_superseded(workload, observed):
            plan.delete.append(workload)
            continue
        if workload["kind"] == "Deployment":
            limits = plan_limits(workload, observed)
            plan.annotate += plan_single_runs(workload, observed)
            plan.annotate += limits.annotate
            plan.again_seconds += limits.again_seconds
        plan.stop += misplaced_pods(workload, observed)
        # A created workload waits for nothing, until `start` closes its gate again.
        if is_gated(workload) and CREATED not in annotations_of(workload):
            pulls = [pod for pod in pulling_pods(workload, observed.pods_of(workload)) if _name(pod) not in rejected]
            needed.update(map(_name, pulls))
            plan.create += [pod for pod in pulls if _name(pod) not in pulling]
            obstacles = [*unmet_dependencies(workload, observed), *earlier_runs(workload, observed)]
            obstacles += filter(None, (unfinished_pull(pulling.get(_name(pod), pod)) for pod in pulls))
            _record(plan, workload, obstacles)
        else:
            _record(plan, workload, [])
            plan.stop += pods_in_the_way(workload, observed)
    plan.delete += [pod for name, pod in pulling.items() if name not in needed and not is_being_deleted(pod)]
    return plan


def _name(obj: Obj) -> str:
    return str(obj["metadata"]["name"])


def _record(plan: Plan, workload: Obj, obstacles: list[Obstacle]) -> None:
    """Open a workload's gate, or annotate why it stays closed. A failure is reported in preference to a wait."""
    annotations = annotations_of(workload)
    wanted: dict[str, str | None] = {GATE_WAITING: None, GATE_FAILED: None}
    if obstacles:
        plan.again_seconds.append(RECHECK_SECONDS)
        worst = max(obstacles, key=lambda obstacle: obstacle.is_failure)
        wanted[GATE_FAILED if worst.is_failure else GATE_WAITING] = worst.message[:MAX_MESSAGE]
    else:
        wanted[GATE_OPENED] = annotations.get(GATE)
    if any(annotations.get(key) != value for key, value in wanted.items()):
        plan.annotate.append((workload, wanted))
