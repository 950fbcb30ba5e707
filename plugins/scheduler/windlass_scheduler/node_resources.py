"""Filters and scores nodes by resource requests and allocatable resources."""

import itertools
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from windlass.plugin.interfaces.arrays import Scores
from windlass.plugin.interfaces.cluster_view import DeviceShare, NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import MAX_SCORE, ClusterEvent, Rejection, SupplyPlugin
from windlass_scheduler.shapes import Sharing

CPU = "cpu"
MEMORY = "memory"
NATIVE = frozenset({CPU, MEMORY, "ephemeral-storage"})
DEFAULT_WEIGHTS = {CPU: 1, MEMORY: 1}
STRATEGIES = ("LeastAllocated", "MostAllocated", "RequestedToCapacityRatio")
MAX_SHAPE_SCORE = 10.0


class NodeResourcesFit:
    """Filter: every requested resource, a share of a device and the number of pods. Score: the node's utilization.

    Options: `scoring_strategy` is `LeastAllocated` (the default, which spreads pods), `MostAllocated` (bin packing) or
    `RequestedToCapacityRatio`. The last needs a `shape`, a list of {utilization: 0-100, score: 0-10} points that are
    interpolated linearly. `resources` has each resource's weight; by default, CPU and memory weigh the same.
    `ignored_resources` lists extended resources that another component manages.
    """

    sharing = Sharing.PER_SHAPE
    has_default_score = True

    def __init__(self, options: Mapping[str, Any] | None = None) -> None:
        given = dict(options or {})
        self._strategy = given.pop("scoring_strategy", "LeastAllocated")
        if self._strategy not in STRATEGIES:
            raise ValueError(f"scoring_strategy must be one of {', '.join(STRATEGIES)}, not {self._strategy!r}")
        self._weights = _read_weights(given.pop("resources", DEFAULT_WEIGHTS))
        self.ignored = frozenset(given.pop("ignored_resources", ()))
        self._suppliers: Sequence[SupplyPlugin] = ()
        self._utilizations, self._scores = _read_shape(self._strategy, given.pop("shape", ()))
        if given:
            raise ValueError(f"unknown options: {', '.join(sorted(given))}")

    def set_suppliers(self, suppliers: Sequence[SupplyPlugin]) -> None:
        """Receive the profile's plugins that provide resources. The framework calls this once."""
        self._suppliers = suppliers

    def events_to_register(self) -> Sequence[ClusterEvent]:
        """See `EventsPlugin`."""
        return [event for supplier in self._suppliers for event in supplier.supply_events()]

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`. A request above a node's allocatable amount is unresolvable on that node."""
        rejections = [Rejection("Too many pods", nodes.pod_counts() >= nodes.allowed_pods())]
        for resource, amount in pod.requirements.requests.items():
            if amount > 0 and resource not in self.ignored:
                allocatable = nodes.allocatable(resource)
                reason = f"Insufficient {resource}"
                never = allocatable < amount
                rejections.append(Rejection(reason, (nodes.requested(resource) > allocatable - amount) & ~never))
                if resource not in NATIVE and any(supplier.supplies(resource) for supplier in self._suppliers):
                    never = never & (allocatable > 0)
                rejections.append(Rejection(reason, never, unresolvable=True))
        share = pod.requirements.device_share
        if share is not None:
            rejections += _share_rejections(share, nodes)
        return rejections

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores:
        """See `ScorePlugin`. The pod's own requests are included, and resources that a node lacks are ignored."""
        total = np.zeros(nodes.size)
        weights = np.zeros(nodes.size)
        for resource, weight in self._weights.items():
            if resource not in NATIVE and not pod.requirements.requests.get(resource):
                continue
            allocatable = nodes.allocatable(resource)
            counts = self._score_utilization(_utilization(pod, nodes, resource))
            counted = allocatable > 0
            if self._strategy == "RequestedToCapacityRatio":
                counted = counted & (counts > 0)  # as in kube-scheduler
            total += counts * weight * counted
            weights += weight * counted
        scores: Scores = total / np.maximum(weights, 1)
        return scores

    def _score_utilization(self, share: Scores) -> Scores:
        if self._strategy == "LeastAllocated":
            return (1.0 - share) * MAX_SCORE
        if self._strategy == "MostAllocated":
            return share * MAX_SCORE
        scores: Scores = np.interp(share, self._utilizations, self._scores)
        return scores


def _share_rejections(share: DeviceShare, nodes: NodeColumns) -> list[Rejection]:
    never = nodes.allocatable(share.resource) == 0
    is_full = nodes.free_shares(share.resource).max(axis=1) < share.thousandths
    return [
        Rejection(f"node(s) had no {share.resource} with {share.thousandths} thousandths free", is_full & ~never),
        Rejection(f"Insufficient {share.resource}", never, unresolvable=True),
    ]


def _read_weights(given: Mapping[str, Any]) -> dict[str, float]:
    weights = {str(name): float(weight) for name, weight in given.items()}
    if not weights or min(weights.values()) <= 0:
        raise ValueError("resources must list at least one resource, and every weight must be positive")
    return weights


def _read_shape(strategy: str, given: Sequence[Mapping[str, Any]]) -> tuple[list[float], list[float]]:
    """Return the shape as utilizations in 0..1 and scores in 0..100."""
    if (strategy == "RequestedToCapacityRatio") != bool(given):
        raise ValueError(
            "shape is required with scoring_strategy RequestedToCapacityRatio, and not allowed with other strategies"
        )
    used = [float(point["utilization"]) for point in given]
    scores = [float(point["score"]) for point in given]
    if any(not 0 <= value <= 100 for value in used) or any(not 0 <= value <= MAX_SHAPE_SCORE for value in scores):
        raise ValueError("shape: utilization must be from 0 to 100, and score from 0 to 10")
    if any(later <= earlier for earlier, later in itertools.pairwise(used)):
        raise ValueError("shape: utilization must increase from point to point")
    return [value / 100 for value in used], [value * MAX_SCORE / MAX_SHAPE_SCORE for value in scores]


def _utilization(pod: PodInfo, nodes: NodeColumns, resource: str) -> Scores:
    """Return a resource's utilization with the pod. Missing CPU and memory requests count with their defaults."""
    if resource in DEFAULT_WEIGHTS:
        used = nodes.nonzero_requested(resource) + pod.requirements.nonzero_requests.get(resource, 0)
    else:
        used = nodes.requested(resource) + pod.requirements.requests.get(resource, 0)
    share: Scores = np.minimum(used / np.maximum(nodes.allocatable(resource), 1), 1.0)
    return share


class NodeResourcesBalancedAllocation:
    """Score: how balanced resource usage would be with the pod.

    Option `resources`: a list, cpu and memory by default.
    """

    sharing = Sharing.PER_SHAPE
    has_default_score = True

    def __init__(self, options: Mapping[str, Any] | None = None) -> None:
        given = dict(options or {})
        self._resources = tuple(given.pop("resources", DEFAULT_WEIGHTS))
        if given:
            raise ValueError(f"unknown options: {', '.join(sorted(given))}")

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores | None:
        """See `ScorePlugin`. The score falls from 100 with the standard deviation of the utilizations."""
        resources = [name for name in self._resources if name in NATIVE or pod.requirements.requests.get(name)]
        shares = [self._share(pod, nodes, resource) for resource in resources]
        if len(shares) < 2:
            return None
        if len(shares) == 2:
            deviation: Scores = np.abs(shares[0] - shares[1]) / 2
        else:
            deviation = np.std(shares, axis=0)
        return MAX_SCORE - deviation * MAX_SCORE

    def _share(self, pod: PodInfo, nodes: NodeColumns, resource: str) -> Scores:
        used = nodes.requested(resource) + pod.requirements.requests.get(resource, 0)
        share: Scores = np.minimum(used / np.maximum(nodes.allocatable(resource), 1), 1.0)
        return share
