"""Inter-pod affinity and anti-affinity.

Every term is evaluated as a tally of the pods in each node's topology domain. The framework keeps tallies current, so
the cost of a decision does not depend on the number of pods.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

import numpy as np

from windlass.plugin.interfaces.arrays import Counts, Mask, Scores
from windlass.plugin.interfaces.cluster_view import Neighbour, NodeColumns, PodInfo, Tally, Weigh
from windlass.plugin.interfaces.scheduler import MAX_SCORE, SKIP, SUCCESS, PluginStatus, Rejection
from windlass_scheduler.pod_selection import IndexedWeigh, PodTerm

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
AFFINITY_REASON = "node(s) didn't match pod affinity rules"
ANTI_AFFINITY_REASON = "node(s) didn't match pod anti-affinity rules"
EXISTING_REASON = "node(s) didn't satisfy existing pods anti-affinity rules"
HARD_AFFINITY_WEIGHT = 1
"""The score weight of an existing pod's required affinity to this pod: kube-scheduler's `hardPodAffinityWeight`."""

Terms = Sequence[Mapping[str, Any]]


def _terms(affinity: Mapping[str, Any], key: str) -> Terms:
    return affinity.get(key) or ()


def _weighted(neighbour: Neighbour, topology_key: str) -> list[tuple[int, Mapping[str, Any]]]:
    """Return a pod's preferred terms for a topology key with their weights, negated for anti-affinity."""
    return [
        (sign * entry["weight"], entry["podAffinityTerm"])
        for affinity, sign in ((neighbour.pod_affinity, 1), (neighbour.pod_anti_affinity, -1))
        for entry in _terms(affinity, PREFERRED)
        if entry["podAffinityTerm"]["topologyKey"] == topology_key
    ]


# -- weight functions


def _selected_by_all(pod: Neighbour, terms: Terms, nodes: NodeColumns) -> Weigh:
    chosen = [PodTerm(term, pod) for term in terms]
    return IndexedWeigh(lambda other: int(all(term.selects(other, nodes) for term in chosen)), [chosen[0].selection])


def _repelling(pod: Neighbour, topology_key: str, nodes: NodeColumns) -> Weigh:
    """Count the pods whose required anti-affinity for a topology key matches this pod."""

    def weigh(other: Neighbour) -> int:
        terms = _terms(other.pod_anti_affinity, REQUIRED)
        return sum(PodTerm(term, other).selects(pod, nodes) for term in terms if term["topologyKey"] == topology_key)

    return IndexedWeigh(weigh, target=pod)


def _attracting(pod: Neighbour, topology_key: str, nodes: NodeColumns) -> Weigh:
    """Weigh other pods by the preferred terms between them and this pod."""
    wanted = [(weight, PodTerm(term, pod)) for weight, term in _weighted(pod, topology_key)]

    def weigh(other: Neighbour) -> int:
        total = sum(weight for weight, term in wanted if term.selects(other, nodes))
        total += sum(
            weight for weight, term in _weighted(other, topology_key) if PodTerm(term, other).selects(pod, nodes)
        )
        for term in _terms(other.pod_affinity, REQUIRED):
            if term["topologyKey"] == topology_key and PodTerm(term, other).selects(pod, nodes):
                total += HARD_AFFINITY_WEIGHT
        return total

    return IndexedWeigh(weigh, [term.selection for _, term in wanted], pod)


def _near(nodes: NodeColumns, tally: Tally, topology_key: str) -> Counts:
    """Return for each node the tally of its domain."""
    near: Counts = tally.by_domain(topology_key)[nodes.label_codes(topology_key)]
    return near


class InterPodAffinity:
    """Filter: the required terms of this pod and of existing pods. Score: the preferred terms of both."""

    row_local = False

    def pre_filter(self, pod: PodInfo, nodes: NodeColumns) -> PluginStatus:
        """See `PreFilterPlugin`. Skips pods that have no such terms and match no term of a placed pod."""
        neighbour = pod.requirements.neighbour
        if neighbour.pod_affinity or neighbour.pod_anti_affinity:
            return SUCCESS
        for topology_key in nodes.affinity_topologies():
            if _tally(nodes, _repelling, neighbour, topology_key).total:
                return SUCCESS
            if _tally(nodes, _attracting, neighbour, topology_key).counted:
                return SUCCESS
        return SKIP

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        neighbour = pod.requirements.neighbour
        lacks = self._lacks_affinity(neighbour, nodes)
        own = self._violates_own_anti_affinity(neighbour, nodes)
        existing = self._violates_existing_anti_affinity(neighbour, nodes)
        rejections = []
        if lacks is not None:
            rejections.append(Rejection(AFFINITY_REASON, lacks, unresolvable=True))
        if own is not None:
            own = own if lacks is None else own & ~lacks
            rejections.append(Rejection(ANTI_AFFINITY_REASON, own))
        if existing is not None:
            for earlier in (lacks, own):
                existing = existing if earlier is None else existing & ~earlier
            rejections.append(Rejection(EXISTING_REASON, existing))
        return rejections

    def _lacks_affinity(self, pod: Neighbour, nodes: NodeColumns) -> Mask | None:
        terms = _terms(pod.pod_affinity, REQUIRED)
        if not terms:
            return None
        tally = nodes.tally(("affinity", pod), partial(_selected_by_all, pod, terms, nodes))
        lacks: Mask = np.zeros(nodes.size, dtype=np.bool_)
        # The first pod of a group with affinity to itself may use any node with the topology key, or none could start.
        first = not tally.total and bool(_selected_by_all(pod, terms, nodes)(pod))
        for term in terms:
            key = term["topologyKey"]
            lacks |= (nodes.label_codes(key) < 0) if first else (_near(nodes, tally, key) == 0)
        return lacks

    def _violates_own_anti_affinity(self, pod: Neighbour, nodes: NodeColumns) -> Mask | None:
        violates: Mask | None = None
        for index, term in enumerate(_terms(pod.pod_anti_affinity, REQUIRED)):
            tally = nodes.tally(("anti-affinity", pod, index), partial(_selected_by_all, pod, (term,), nodes))
            if tally.total:
                here = _near(nodes, tally, term["topologyKey"]) > 0
                violates = here if violates is None else violates | here
        return violates

    def _violates_existing_anti_affinity(self, pod: Neighbour, nodes: NodeColumns) -> Mask | None:
        violates: Mask | None = None
        for topology_key in nodes.affinity_topologies():
            tally = _tally(nodes, _repelling, pod, topology_key)
            if tally.total:
                here = _near(nodes, tally, topology_key) > 0
                violates = here if violates is None else violates | here
        return violates

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores | None:
        """See `ScorePlugin`. Sums the weights of the pods in each node's domains, normalized to 0..100."""
        neighbour = pod.requirements.neighbour
        total: Counts | None = None
        own = [
            entry["podAffinityTerm"]["topologyKey"]
            for affinity in (neighbour.pod_affinity, neighbour.pod_anti_affinity)
            for entry in _terms(affinity, PREFERRED)
        ]
        for topology_key in dict.fromkeys((*own, *nodes.affinity_topologies())):
            tally = _tally(nodes, _attracting, neighbour, topology_key)
            if tally.counted:
                near = _near(nodes, tally, topology_key)
                total = near if total is None else total + near
        if total is None:
            return None
        low = total.min()
        high = total.max()
        return None if low == high else (total - low) * (MAX_SCORE / (high - low))


def _tally(nodes: NodeColumns, weighing: Any, pod: Neighbour, topology_key: str) -> Tally:
    return nodes.tally((weighing, pod, topology_key), partial(weighing, pod, topology_key, nodes))
