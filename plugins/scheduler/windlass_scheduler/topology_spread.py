"""`topologySpreadConstraints`: limits the skew of pod counts between topology domains."""

from collections.abc import Mapping, Sequence
from functools import partial
from math import log
from typing import Any

import numpy as np

from windlass.plugin.interfaces.arrays import Counts, Mask, Scores
from windlass.plugin.interfaces.cluster_view import Neighbour, NodeColumns, PodInfo, Tally, Weigh
from windlass.plugin.interfaces.scheduler import MAX_SCORE, SKIP, SUCCESS, PluginStatus, Rejection
from windlass_scheduler.node_affinity import matches_required
from windlass_scheduler.pod_selection import IndexedWeigh, PodTerm
from windlass_scheduler.taint_toleration import TaintToleration

SKEW_REASON = "node(s) didn't match pod topology spread constraints"
LABEL_REASON = "node(s) didn't match pod topology spread constraints (missing required label)"

Constraint = Mapping[str, Any]


def _constraints(pod: PodInfo, when_unsatisfiable: str) -> list[tuple[int, Constraint]]:
    """Return the constraints with this `whenUnsatisfiable`, each with its index, which identifies its tally."""
    wanted = enumerate(pod.requirements.topology_spread_constraints)
    return [
        (index, constraint) for index, constraint in wanted if constraint["whenUnsatisfiable"] == when_unsatisfiable
    ]


def _counted_nodes(pod: PodInfo, nodes: NodeColumns, constraint: Constraint) -> Mask | None:
    """Return the nodes that the constraint's inclusion policies select, or None for all nodes."""
    counted: Mask | None = None
    if constraint.get("nodeAffinityPolicy", "Honor") == "Honor":
        counted = matches_required(pod, nodes)
    if constraint.get("nodeTaintsPolicy", "Ignore") == "Honor":
        for rejection in TaintToleration().filter(pod, nodes):
            counted = ~rejection.rows if counted is None else counted & ~rejection.rows
    return counted


def _selected(constraint: Constraint, pod: Neighbour, nodes: NodeColumns) -> Weigh:
    """Count the pods that a constraint selects, except terminating ones."""
    term = {key: constraint.get(key) for key in ("labelSelector", "matchLabelKeys")}
    chosen = PodTerm(term, pod)
    return IndexedWeigh(lambda other: int(not other.terminating and chosen.selects(other, nodes)), [chosen.selection])


def _sums(nodes: NodeColumns, tally: Tally, topology_key: str, counted: Mask | None) -> tuple[Counts, Mask]:
    """Return each domain's pod count by label code, and which domains exist. Only `counted` nodes are included."""
    sums = tally.by_domain(topology_key)
    sizes = nodes.domain_sizes(topology_key)
    if counted is not None:
        (left_out,) = (~counted).nonzero()
        domains = nodes.label_codes(topology_key)[left_out]
        sums = sums.copy()
        sizes = sizes.copy()
        np.subtract.at(sums, domains, tally.by_node()[left_out])
        np.subtract.at(sizes, domains, 1)
        sums[-1] = 0  # the entry for nodes without the label
    return sums, sizes > 0


def _global_minimum(constraint: Constraint, sums: Counts, exists: Mask) -> int:
    """Return the count of the domain with the fewest pods; 0 when there are fewer domains than `minDomains`."""
    counts = sums[exists]
    return int(counts.min()) if len(counts) >= (constraint.get("minDomains") or 1) else 0


class PodTopologySpread:
    """Filter applies the DoNotSchedule constraints, and Score the ScheduleAnyway constraints."""

    row_local = False

    def pre_filter(self, pod: PodInfo, _nodes: NodeColumns) -> PluginStatus:
        """See `PreFilterPlugin`. Skips pods without constraints."""
        return SUCCESS if pod.requirements.topology_spread_constraints else SKIP

    def _tally(self, pod: PodInfo, nodes: NodeColumns, index: int, constraint: Constraint) -> Tally:
        neighbour = pod.requirements.neighbour
        key = ("spread", pod.requirements, index)
        return nodes.tally(key, partial(_selected, constraint, neighbour, nodes))

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        hard = _constraints(pod, "DoNotSchedule")
        if not hard:
            return ()
        lacks_label = np.zeros(nodes.size, dtype=np.bool_)
        for _, constraint in hard:
            lacks_label |= nodes.label_codes(constraint["topologyKey"]) < 0
        too_skewed = np.zeros(nodes.size, dtype=np.bool_)
        for index, constraint in hard:
            counted = _counted_nodes(pod, nodes, constraint)
            if len(hard) > 1 and lacks_label.any():
                counted = ~lacks_label if counted is None else counted & ~lacks_label
            key = constraint["topologyKey"]
            tally = self._tally(pod, nodes, index, constraint)
            sums, exists = _sums(nodes, tally, key, counted)
            limit = _global_minimum(constraint, sums, exists) + constraint["maxSkew"]
            full = sums > limit - tally.weight(pod.requirements.neighbour)
            if np.count_nonzero(full):
                too_skewed |= full[nodes.label_codes(key)]
        return [
            Rejection(LABEL_REASON, lacks_label, unresolvable=True),
            Rejection(SKEW_REASON, too_skewed & ~lacks_label),
        ]

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores | None:
        """See `ScorePlugin`. Fewer selected pods in the node's domains score higher; a node without the label gets 0.

        As in kube-scheduler, a topology with more domains has more weight.
        """
        soft = _constraints(pod, "ScheduleAnyway")
        if not soft:
            return None
        total = np.zeros(nodes.size, dtype=np.float64)
        lacks_label = np.zeros(nodes.size, dtype=np.bool_)
        for index, constraint in soft:
            codes = nodes.label_codes(constraint["topologyKey"])
            lacks_label |= codes < 0
            counted = _counted_nodes(pod, nodes, constraint)
            sums, exists = _sums(nodes, self._tally(pod, nodes, index, constraint), constraint["topologyKey"], counted)
            by_domain = sums * log(np.count_nonzero(exists) + 2) + (constraint["maxSkew"] - 1)
            total += by_domain[codes]
        labelled = total[~lacks_label]
        highest = float(labelled.max(initial=0.0))
        if not highest:
            return np.where(lacks_label, 0.0, MAX_SCORE)
        scores: Scores = MAX_SCORE * (highest + float(labelled.min()) - total) / highest
        scores[lacks_label] = 0.0
        return scores
