"""Windlass's own policy: place a pod where it costs the least capacity that other pods could use.

It differs from FGD in three ways. FGD counts all free devices as usable while one more pod fits, so it notices too
late that a node runs out of CPU. Here devices count only as far as the node's CPU and memory can supply them.
Scores are not rounded, and near ties go to the fuller node. And nodes are kept whole before a large pod has been seen.
The constants were tuned on variants of the openb trace.
"""

from collections import Counter

import numpy as np

from windlass.plugin.interfaces.arrays import Counts, Mask, Scores
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import MAX_SCORE, SKIP, PluginStatus
from windlass_devices.packing.learning import MAX_SHAPES, LearningPolicy
from windlass_devices.packing.shapes import WHOLE, Free, Mix, Shape, device_resource

SUPPLY_FACTOR = 1.8
"""A node's CPU and memory supply more devices than for one shape alone, because lighter pods fill the rest."""
IDLE_NODE_COST = 8.0
"""The cost of using an idle node, divided by the number of pods seen. Later, the mix shows whether large pods come."""
COST_PER_FREE_DEVICE = 0.00125
FORECAST_FACTOR = 1.5
"""Nodes that are kept empty get more than the mean, because the full ones get nothing."""
MAX_SPREAD_CPU_SHARE = 0.4
MIN_DEVICE_LOAD = 0.25
"""A forecast from a lower load would mistake the constant requests of DaemonSets for a trend."""


class Packing(LearningPolicy):
    """Places all pods so that devices stay usable."""

    def __init__(self) -> None:
        super().__init__()
        self._idle_node_costs: dict[str, float] = {}

    def add_pod(self, pod: PodInfo, _node_name: str) -> None:
        """Learn from the pods that request devices."""
        if device_resource(pod.requirements):
            self.learn(pod)

    def build_mix(self, resource: str, counts: Counter[Shape], _nodes: NodeColumns) -> Mix:
        """Weigh shapes by their frequency, and small ones more, because they fill the gaps."""
        own = Counter({shape: count for shape, count in counts.items() if shape.resource == resource})
        weights = {
            shape: count * (shape.devices * shape.thousandths / WHOLE) ** -0.5
            for shape, count in own.most_common(MAX_SHAPES)
        }
        self._idle_node_costs[resource] = IDLE_NODE_COST / (own.total() + 1)
        total = sum(weights.values())
        return Mix(resource, {shape: weight / total for shape, weight in weights.items()})

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores:
        """Score each node by the usable devices that it loses. A share is put on the fullest device that fits."""
        mix = self.mix_for(pod)
        before = Free.of(nodes, mix.resource)
        after = before.after(Shape.of(pod.requirements))
        accepts = mix.accepts(nodes)
        cpu_limit = self.cpu_for_devices(nodes, mix.resource)
        loss = _usable(mix, before, accepts, cpu_limit) - _usable(mix, after, accepts, cpu_limit)
        free_devices = before.devices.sum(axis=1) / WHOLE
        is_idle = (nodes.requested(mix.resource) == 0) & (free_devices > 0)
        cost = loss + COST_PER_FREE_DEVICE * free_devices + self._idle_node_costs[mix.resource] * is_idle
        scores: Scores = MAX_SCORE / (1 + cost)
        return scores

    def cpu_for_devices(self, nodes: NodeColumns, _resource: str) -> Counts:
        """Return the most CPU that pods with devices can count on."""
        return nodes.allocatable("cpu")


def _usable(mix: Mix, free: Free, accepts: Mask, cpu_limit: Counts) -> Scores:
    """Return how many devices of each node a random pod of the mix could use."""
    devices = mix.usable_devices(free) * accepts
    copies = mix.copies(free._replace(cpu=np.minimum(free.cpu, cpu_limit)))
    supplied = np.minimum(devices, copies * (SUPPLY_FACTOR * mix.requests))
    usable: Scores = supplied @ mix.weights / WHOLE
    return usable


class DevicePacking(Packing):
    """Places only the pods that request devices.

    The other pods are spread, so they go to the emptiest nodes. An empty node will thus lose a share of its CPU to
    them, unless pods with devices take it first. That share is forecast from what they have taken so far.
    """

    has_default_score = True

    def __init__(self) -> None:
        super().__init__()
        self._device_pods_cpu = 0
        self._spread_cpu_shares: dict[str, float] = {}

    def add_pod(self, pod: PodInfo, _node_name: str) -> None:
        """Learn from a pod that requests devices, and count its CPU."""
        if device_resource(pod.requirements):
            self._device_pods_cpu += pod.requirements.requests.get("cpu", 0)
            self.learn(pod)

    def remove_pod(self, pod: PodInfo, _node_name: str) -> None:
        """Stop counting a pod's CPU."""
        if device_resource(pod.requirements):
            self._device_pods_cpu -= pod.requirements.requests.get("cpu", 0)

    def pre_filter(self, pod: PodInfo, nodes: NodeColumns) -> PluginStatus:
        """Skip the pods that request no devices."""
        return super().pre_filter(pod, nodes) if device_resource(pod.requirements) else SKIP

    def build_mix(self, resource: str, counts: Counter[Shape], nodes: NodeColumns) -> Mix:
        """Also forecast the share of CPU that other pods will have on the nodes with devices, once those are full."""
        devices = nodes.allocatable(resource)
        device_load = 1 - nodes.free_shares(resource).sum() / (devices.sum() * WHOLE)
        spread_cpu = nodes.requested("cpu")[devices > 0].sum() - self._device_pods_cpu
        share = spread_cpu / max(nodes.allocatable("cpu")[devices > 0].sum(), 1)
        forecast = FORECAST_FACTOR * share / max(device_load, MIN_DEVICE_LOAD)
        self._spread_cpu_shares[resource] = float(np.clip(forecast, 0, MAX_SPREAD_CPU_SHARE))
        return super().build_mix(resource, counts, nodes)

    def cpu_for_devices(self, nodes: NodeColumns, resource: str) -> Counts:
        """Leave out the forecast share."""
        return (nodes.allocatable("cpu") * (1 - self._spread_cpu_shares[resource])).astype(np.int64)
