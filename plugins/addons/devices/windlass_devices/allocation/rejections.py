"""Converts the results for single nodes to the scheduler's masks."""

from collections.abc import Iterable, Sequence

import numpy as np

from windlass import ObjView
from windlass.client import Informer
from windlass.plugin.interfaces.arrays import Mask
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo, Taint
from windlass.plugin.interfaces.scheduler import Rejection
from windlass_devices.allocation.inventory import Scan
from windlass_devices.allocation.pools import is_selected
from windlass_kinds.objects.pods import matches_node

MAX_REASONS = 8
"""More would make a pod's condition unreadable."""
OTHER_REASONS = "node(s) could not satisfy the pod's resourceclaims for other reasons"
CORDON = Taint("node.kubernetes.io/unschedulable", "", "NoSchedule")


def by_missing_resources(resources: Iterable[str], nodes: NodeColumns) -> dict[tuple[str, ...], Mask]:
    """Group the nodes by which of these resources they have none of."""
    groups: dict[tuple[str, ...], Mask] = {(): np.ones(nodes.size, dtype=np.bool_)}
    for resource in resources:
        is_missing = nodes.allocatable(resource) == 0
        split = {missing: rows & ~is_missing for missing, rows in groups.items()}
        split |= {(*missing, resource): rows & is_missing for missing, rows in groups.items()}
        groups = {missing: rows for missing, rows in split.items() if rows.any()}
    return groups


def outside_allocation(entry_name: str, allocation: ObjView, nodes: NodeColumns, cache: Informer) -> Rejection:
    """Reject the nodes that cannot use the devices of an allocated claim."""
    selector = allocation["nodeSelector"]
    named = (cache.get("", name) for name in _named_nodes(selector))
    candidates = [node for node in named if node is not None] or cache.list()
    allowed = nodes.name_in(node["metadata"]["name"] for node in candidates if is_selected(node, selector))
    reason = f'node(s) could not use the devices that are allocated for resourceclaim "{entry_name}"'
    return Rejection(reason, ~allowed, unresolvable=True)


def _named_nodes(selector: ObjView) -> Sequence[str]:
    """Return the only nodes that a selector can match, if it names them. That saves a pass over all nodes."""
    match selector.get("nodeSelectorTerms"):
        case [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": list(names)}]}]:
            return names
    return ()


def from_scan(scan: Scan, pod: PodInfo, nodes: NodeColumns, cache: Informer) -> list[Rejection]:
    """Reject the nodes on which the search failed. Preemption cannot help, because it does not deallocate claims."""
    groups = sorted(scan.nodes_by_outcome.items(), key=lambda group: (len(group[1]), group[0]))
    remaining = np.ones(nodes.size, dtype=np.bool_)
    rejections = []
    for outcome, names in groups:
        # The largest group is what the others leave, so that its names need not be looked up.
        rows = remaining if names is groups[-1][1] else nodes.name_in(names)
        remaining = remaining & ~rows
        if outcome.is_error and _fits_any(pod, names, nodes, cache):
            reason = f"node(s) were ruled out by an error in {outcome.reason}"
            return [Rejection(reason, np.ones(nodes.size, dtype=np.bool_), unresolvable=True)]
        if outcome.reason:
            reason = f"node(s) could not satisfy {outcome.reason}" if outcome.is_error else outcome.reason
            rejections.append(Rejection(reason, rows, unresolvable=True))
    if len(rejections) <= MAX_REASONS:
        return rejections
    rare = np.logical_or.reduce([rejection.rows for rejection in rejections[:-MAX_REASONS]])
    return [*rejections[-MAX_REASONS:], Rejection(OTHER_REASONS, rare, unresolvable=True)]


def _fits_any(pod: PodInfo, names: set[str], nodes: NodeColumns, cache: Informer) -> bool:
    """Return whether kube-scheduler would search one of these nodes. It skips those that other filters reject."""
    has_capacity: Mask = nodes.pod_counts() < nodes.allowed_pods()
    for resource, amount in pod.requirements.requests.items():
        if amount:
            has_capacity &= nodes.requested(resource) + amount <= nodes.allocatable(resource)
    eligible = (name for name in names if is_eligible(pod, cache.get("", name) or {}))
    return bool((has_capacity & nodes.name_in(eligible)).any())


def is_eligible(pod: PodInfo, node: ObjView) -> bool:
    """Return whether a pod's node affinity and tolerations allow a node."""
    spec = node.get("spec") or {}
    taints = [Taint(item["key"], item.get("value", ""), item["effect"]) for item in spec.get("taints") or ()]
    if spec.get("unschedulable"):
        taints.append(CORDON)
    for taint in taints:
        is_tolerated = any(toleration.tolerates(taint) for toleration in pod.requirements.tolerations)
        if taint.effect != "PreferNoSchedule" and not is_tolerated:
            return False
    return matches_node(pod.obj["spec"], node)
