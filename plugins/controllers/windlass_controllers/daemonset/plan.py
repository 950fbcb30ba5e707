"""Plans a DaemonSet's pod creations, deletions, rolling updates and status. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from windlass import Obj, ObjView
from windlass.apimachinery.meta import is_ready
from windlass.clock import Age
from windlass.objects import is_being_deleted, labels_of
from windlass_controllers.daemonset.nodes import node_eligibility, node_of
from windlass_controllers.pods import phase_of, pod_count, seconds_until_available
from windlass_controllers.revisions import HASH_LABEL
from windlass_kinds.objects.pods import has_completed, runs_once
from windlass_kinds.objects.workloads import is_gated

BURST = 250  # kube-controller-manager's limit per sync


@dataclass(slots=True)
class DaemonPlan:
    """The nodes that need a pod, and the pods to delete. `failed` are the deleted pods whose phase is Failed."""

    create: list[str] = field(default_factory=list)
    delete: list[Obj] = field(default_factory=list)
    failed: list[Obj] = field(default_factory=list)


@dataclass(slots=True)
class NodeView:
    """One node and the live pods of the set on it."""

    name: str
    should_run: bool
    may_stay: bool
    pods: list[Obj]


def view_nodes(daemon_set: ObjView, nodes: Iterable[ObjView], pods: Iterable[Obj]) -> list[NodeView]:
    """Group the DaemonSet's pods by node. A deleted node gets a view on which no pod may run."""
    by_node: dict[str, list[Obj]] = defaultdict(list)
    for pod in pods:
        by_node[node_of(pod)].append(pod)
    spec = daemon_set["spec"]["template"].get("spec") or {}
    views = []
    for node in nodes:
        name = node["metadata"]["name"]
        should_run, may_stay = node_eligibility(spec, node)
        views.append(NodeView(name, should_run, may_stay, by_node.pop(name, [])))
    views += [NodeView(name, should_run=False, may_stay=False, pods=found) for name, found in by_node.items() if name]
    return sorted(views, key=lambda view: view.name)


def bounds(daemon_set: ObjView, desired: int) -> tuple[int, int]:
    """Return maxUnavailable and maxSurge in nodes, rounded up; never both zero. OnDelete has neither."""
    strategy = daemon_set["spec"].get("updateStrategy") or {}
    if strategy.get("type", "RollingUpdate") != "RollingUpdate":
        return 0, 0
    rolling = strategy.get("rollingUpdate") or {}
    unavailable = pod_count(rolling.get("maxUnavailable", 1), desired)
    surge = pod_count(rolling.get("maxSurge", 0), desired)
    return (max(unavailable, 0 if surge else 1), surge)


def is_new(pod: ObjView, revision_hash: str) -> bool:
    """Return whether a pod has the current template."""
    return bool(labels_of(pod).get(HASH_LABEL) == revision_hash)


def plan_daemons(daemon_set: ObjView, views: Sequence[NodeView], revision_hash: str, age: Age) -> DaemonPlan:
    """Return the pods to create and delete. At most 250 are created per sync."""
    plan = DaemonPlan()
    if is_gated(daemon_set):
        return plan
    wanting = [view for view in views if view.should_run]
    unavailable, surge = bounds(daemon_set, len(wanting))
    rolling = (daemon_set["spec"].get("updateStrategy") or {}).get("type", "RollingUpdate") == "RollingUpdate"
    round_ = _Round(daemon_set, revision_hash, age)
    for view in views:
        round_.place(view, plan, surging=bool(surge))
    if rolling and surge:
        round_.with_surge(wanting, surge, plan)
    elif rolling:
        round_.in_place(wanting, unavailable, plan)
    plan.create = plan.create[:BURST]
    return plan


def _has_stopped(pod: Obj) -> bool:
    """Return whether a pod that should keep running has exited without an error."""
    return phase_of(pod) == "Succeeded" and not has_completed(pod) and not runs_once(pod)


def _live(view: NodeView) -> list[Obj]:
    return [pod for pod in view.pods if not is_being_deleted(pod)]


@dataclass(frozen=True, slots=True)
class _Round:
    """One pass over all nodes."""

    daemon_set: ObjView
    revision_hash: str
    age: Age

    def _available(self, pod: ObjView) -> bool:
        seconds = int(self.daemon_set["spec"].get("minReadySeconds") or 0)
        return seconds_until_available(pod, seconds, self.age) == 0

    def place(self, view: NodeView, plan: DaemonPlan, *, surging: bool) -> None:
        """Keep one pod on an eligible node and none on others. A pod that has ended is deleted and created again.

        Among duplicates, keep a working pod, then one of the newest template, then the oldest. During a surge, a node
        may have one pod of each template.
        """
        alive = _live(view)
        failed = [pod for pod in alive if phase_of(pod) == "Failed"]
        ended = failed + [pod for pod in alive if _has_stopped(pod)]
        running = sorted((pod for pod in alive if pod not in ended), key=self._rank)
        plan.failed += failed
        plan.delete += ended
        if not view.should_run and not view.may_stay:
            plan.delete += running
        elif surging:
            new = [pod for pod in running if is_new(pod, self.revision_hash)]
            old = [pod for pod in running if pod not in new]
            plan.delete += new[1:] + old[1:]
        else:
            plan.delete += running[1:]
        if view.should_run and not view.pods:
            plan.create.append(view.name)

    def _rank(self, pod: ObjView) -> tuple[bool, bool, str]:
        age = str(pod["metadata"].get("creationTimestamp") or "")
        return not self._available(pod), not is_new(pod, self.revision_hash), age

    def in_place(self, views: Sequence[NodeView], max_unavailable: int, plan: DaemonPlan) -> None:
        """Delete old pods: unavailable ones immediately, and available ones as far as maxUnavailable allows."""
        broken: list[Obj] = []
        working: list[Obj] = []
        missing = 0
        for view in views:
            alive = [pod for pod in _live(view) if pod not in plan.delete]
            if not any(self._available(pod) for pod in alive):
                missing += 1
            for pod in alive:
                if not is_new(pod, self.revision_hash):
                    (working if self._available(pod) else broken).append(pod)
        plan.delete += broken
        plan.delete += working[: max(0, max_unavailable - missing)]

    def with_surge(self, views: Sequence[NodeView], max_surge: int, plan: DaemonPlan) -> None:
        """Create the new pod next to the old one, and delete the old one when the new one is available."""
        surging = 0
        waiting: list[str] = []
        for view in views:
            alive = [pod for pod in _live(view) if pod not in plan.delete]
            old = [pod for pod in alive if not is_new(pod, self.revision_hash)]
            new = [pod for pod in alive if is_new(pod, self.revision_hash)]
            if not old:
                continue
            if new:
                if self._available(new[0]):
                    plan.delete += old
                else:
                    surging += 1
            elif not self._available(old[0]):
                plan.create.append(view.name)
            elif len(view.pods) == len(alive):
                waiting.append(view.name)
        plan.create += waiting[: max(0, max_surge - surging)]


def plan_status(
    daemon_set: ObjView, views: Sequence[NodeView], revision_hash: str, age: Age
) -> tuple[Obj, float | None]:
    """Return the status, and the seconds until the next ready pod becomes available, or None."""
    seconds = int(daemon_set["spec"].get("minReadySeconds") or 0)
    counts = dict.fromkeys(("desired", "current", "misscheduled", "ready", "available", "updated"), 0)
    waits: list[float] = []
    for view in views:
        alive = _live(view)
        if not view.should_run:
            if alive:
                counts["misscheduled"] += 1
            continue
        counts["desired"] += 1
        if not alive:
            continue
        counts["current"] += 1
        until = [seconds_until_available(pod, seconds, age) for pod in alive]
        if any(is_ready(pod) for pod in alive):
            counts["ready"] += 1
        if 0 in until:
            counts["available"] += 1
        if any(is_new(pod, revision_hash) for pod in alive):
            counts["updated"] += 1
        waits += [wait for wait in until if wait]
    status: Obj = {
        "currentNumberScheduled": counts["current"],
        "desiredNumberScheduled": counts["desired"],
        "numberMisscheduled": counts["misscheduled"],
        "numberReady": counts["ready"],
        "numberAvailable": counts["available"],
        "numberUnavailable": counts["desired"] - counts["available"],
        "updatedNumberScheduled": counts["updated"],
        "observedGeneration": daemon_set["metadata"].get("generation", 0),
    }
    before = daemon_set.get("status") or {}
    status |= {key: before[key] for key in ("collisionCount", "conditions") if before.get(key)}
    return status, min(waits, default=None)
