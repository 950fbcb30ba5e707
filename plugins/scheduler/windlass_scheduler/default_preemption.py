"""Preemption: frees capacity for a pod by deleting pods of lower priority.

Only pods of higher priority can take the capacity that is reserved for the preemptor on its nominated node.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from windlass.objects import Selection, SelectorIndex, from_label_selector, is_being_deleted
from windlass.plugin.interfaces.cluster_view import PodInfo, PodRequirements
from windlass.plugin.interfaces.scheduler import PostFilterResult, Preview

MAX_CANDIDATES = 32
"""How many nodes are evaluated at a time.

The search stops at half as many matches, which limits it in large clusters.
"""
MAX_NODES_PER_CALL = 128
UNFINISHED = PostFilterResult(message="preemption: the search continues.")
"""Requests that the scheduler yield to the event loop and then retry the same pod."""


def _waits_for_victims(pod: PodInfo, cluster: Preview) -> bool:
    """Return whether the pod has already preempted others that are still terminating."""
    nominated = str((pod.obj.get("status") or {}).get("nominatedNodeName", ""))
    return (
        bool(nominated)
        and nominated in cluster.candidates()
        and any(is_being_deleted(other.obj) and other.priority < pod.priority for other in cluster.pods(nominated))
    )


@dataclass(frozen=True, slots=True)
class Victims:
    """The pods whose removal lets another pod fit, and how many of them would violate a disruption budget."""

    pods: Sequence[PodInfo]
    violations: int = 0


class Budgets:
    """The PodDisruptionBudgets, indexed by the pods that they select."""

    def __init__(self) -> None:
        self._known: dict[tuple[str, str], Mapping[str, Any]] = {}
        self._index: SelectorIndex[tuple[str, str]] = SelectorIndex()

    def update(self, budgets: Sequence[Mapping[str, Any]]) -> None:
        """Replace all budgets. Only those that changed are indexed again."""
        current = {(budget["metadata"]["namespace"], budget["metadata"]["name"]): budget for budget in budgets}
        for key in self._known.keys() - current.keys():
            self._index.put(key, ())
        for key, budget in current.items():
            if self._known.get(key) is not budget:
                selector = from_label_selector((budget.get("spec") or {}).get("selector"))
                self._index.put(key, [Selection(selector, key[:1])])
        self._known = current

    def violating(self, pods: Sequence[PodInfo]) -> set[str]:
        """Return the uids of the pods whose deletion, in this order, would violate a budget.

        A pod that is terminating, or whose eviction was already granted, has been counted before.
        """
        taken: Counter[tuple[str, str]] = Counter()
        violating: set[str] = set()
        for pod in pods:
            for key in (
                () if is_being_deleted(pod.obj) else self._index.selecting(pod.namespace, pod.requirements.labels)
            ):
                status = self._known[key].get("status") or {}
                if pod.name not in (status.get("disruptedPods") or {}):
                    taken[key] += 1
                    if taken[key] > int(status.get("disruptionsAllowed") or 0):
                        violating.add(pod.uid)
        return violating


def choose_victims(pod: PodInfo, node_names: Sequence[str], cluster: Preview, budgets: Budgets) -> dict[str, Victims]:
    """Return each node's fewest, lowest-priority victims whose removal lets the pod fit. Other nodes are omitted.

    All nodes are processed together: every lower-priority pod is removed, and then they are reprieved one by one.
    """
    lower = {name: [other for other in cluster.pods(name) if other.priority < pod.priority] for name in node_names}
    trials = [(name, others) for name, others in lower.items() if others]
    victims = {}
    violating = {}
    order = {}
    for (name, others), fits in zip(trials, cluster.fits_each(trials), strict=True):
        if fits:
            # Reprieve the pods whose budget would be violated first, then by priority, then the oldest.
            others.sort(key=lambda other: (-other.priority, other.created, other.uid))
            violating[name] = found = budgets.violating(others)
            order[name] = sorted(others, key=lambda other: other.uid not in found) if found else others
            victims[name] = list(others)
    for turn in range(max(map(len, order.values()), default=0)):
        trials = [
            (name, [victim for victim in victims[name] if victim is not spared[turn]])
            for name, spared in order.items()
            if turn < len(spared)
        ]
        for (name, without), fits in zip(trials, cluster.fits_each(trials), strict=True):
            if fits:
                victims[name] = without
    return {
        name: Victims(pods, sum(victim.uid in violating[name] for victim in pods))
        for name, pods in victims.items()
        if pods
    }


def _rank(victims: Victims) -> tuple[int, int, int, int]:
    priorities = [victim.priority for victim in victims.pods]
    return victims.violations, max(priorities), sum(priorities), len(priorities)


class DefaultPreemption:
    """PostFilter: prefer the fewest violated budgets, then the lowest top victim priority, then the fewest victims.

    Preemptors often arrive as many equal pods, so nodes that tied with the best are cached until they change. Each
    search resumes where the previous one stopped.
    """

    def __init__(self) -> None:
        self._cached_for: tuple[PodRequirements, int] | None = None
        self._cached_victims: dict[str, tuple[int, Victims]] = {}
        self._start = 0
        self._budgets = Budgets()
        self._searching_for = ""
        self._tried: set[str] = set()
        """The nodes that the unfinished search for that pod has ruled out."""

    def post_filter(self, pod: PodInfo, cluster: Preview) -> PostFilterResult | None:
        """See `PostFilterPlugin`."""
        if (pod.obj.get("spec") or {}).get("preemptionPolicy") == "Never":
            return PostFilterResult(message="preemption: not eligible due to preemptionPolicy=Never.")
        if _waits_for_victims(pod, cluster):
            return PostFilterResult(message="preemption: not eligible due to terminating pod on the nominated node.")
        found = self._cached_choice(pod, cluster) or self._search(pod, cluster)
        if found is None:
            return UNFINISHED
        node_name, victims = found
        if node_name:
            to_delete = [victim for victim in victims.pods if not is_being_deleted(victim.obj)]
            return PostFilterResult(node_name=node_name, victims=to_delete)
        return PostFilterResult(message=self._failure_message(cluster.total(), len(cluster.candidates())))

    def _cached_choice(self, pod: PodInfo, cluster: Preview) -> tuple[str, Victims] | None:
        """Return a node that the last search found for an equal pod, if the node has not changed since."""
        if self._cached_for != (pod.requirements, pod.priority) or cluster.disruption_budgets():
            self._cached_victims = {}
        while self._cached_victims:
            node_name = next(iter(self._cached_victims))
            version, victims = self._cached_victims.pop(node_name)
            if cluster.version(node_name) == version:
                return node_name, victims
        return None

    def _search(self, pod: PodInfo, cluster: Preview) -> tuple[str, Victims] | None:
        """Return the best node of a sample, '' if no node helps, or None if there are more nodes to try."""
        tried = self._tried if self._searching_for == pod.uid else set()
        self._searching_for = ""
        if not getattr(cluster, "has_lower_priority", lambda: True)():
            return "", Victims(())
        self._budgets.update(cluster.disruption_budgets())
        candidates = cluster.candidates()
        found: dict[str, Victims] = {}
        self._start = self._start % len(candidates) if candidates else 0
        order = [name for name in (*candidates[self._start :], *candidates[: self._start]) if name not in tried]
        for first in range(0, min(len(order), MAX_NODES_PER_CALL), MAX_CANDIDATES):
            found |= choose_victims(pod, order[first : first + MAX_CANDIDATES], cluster, self._budgets)
            self._start += MAX_CANDIDATES
            if len(found) >= MAX_CANDIDATES // 2:
                break
        if not found and len(order) > MAX_NODES_PER_CALL:
            tried.update(order[:MAX_NODES_PER_CALL])
            self._searching_for = pod.uid
            self._tried = tried
            return None
        if not found:
            return "", Victims(())
        ranks = {name: _rank(victims) for name, victims in found.items()}
        best = min(ranks.values())
        chosen, *equal = sorted(name for name, rank in ranks.items() if rank == best)
        self._cached_for = pod.requirements, pod.priority
        self._cached_victims = {name: (cluster.version(name), found[name]) for name in equal}
        return chosen, found[chosen]

    def _failure_message(self, total: int, candidates: int) -> str:
        reasons = []
        if candidates:
            reasons.append(f"{candidates} No preemption victims found for incoming pod")
        if total - candidates:
            reasons.append(f"{total - candidates} Preemption is not helpful for scheduling")
        return f"preemption: 0/{total} nodes are available: {', '.join(sorted(reasons))}."
