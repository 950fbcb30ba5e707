"""The simple policies with which others are compared."""

import random

import numpy as np

from windlass.plugin.interfaces.arrays import Counts, Scores
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import MAX_SCORE
from windlass_devices.packing.shapes import WHOLE, device_resource


class Random:
    """Chooses a node that fits, and a device on it, at random."""

    row_local = False
    replaces_default_scores = True

    def __init__(self) -> None:
        self._random = np.random.default_rng(random.getrandbits(64))  # a replay seeds the global generator

    def score(self, _pod: PodInfo, nodes: NodeColumns) -> Scores:
        """See `ScorePlugin`."""
        return self._random.uniform(0, MAX_SCORE, nodes.size)

    def choose_device(self, pod: PodInfo, nodes: NodeColumns) -> int:
        """See `DeviceChoicePlugin`."""
        share = pod.requirements.device_share
        assert share is not None
        fitting = np.flatnonzero(nodes.free_shares(share.resource)[0] >= share.thousandths)
        return int(self._random.choice(fitting))


class BestFit:
    """Prefers the node with the least left: the mean of its free CPU and devices, relative to the largest node's."""

    row_local = False
    replaces_default_scores = True

    def __init__(self) -> None:
        self._resource = ""

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores:
        """See `ScorePlugin`. For a pod without devices, those of the last pod that requested any count."""
        self._resource = device_resource(pod.requirements) or self._resource
        cpu = nodes.allocatable("cpu")
        cpu_left = _relative(cpu - nodes.requested("cpu"), cpu)
        devices = nodes.allocatable(self._resource) * WHOLE
        devices_left = _relative(nodes.free_shares(self._resource).sum(axis=1), devices)
        return MAX_SCORE * (1 - (cpu_left + devices_left) / 2)


def _relative(free: Counts, capacity: Counts) -> Scores:
    shares: Scores = free.clip(min=0) / capacity.max(initial=1)
    return shares
