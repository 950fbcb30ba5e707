"""Adapters that turn a function of one pod and one node into a scheduler plugin."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TypeAlias

from windlass.plugin.interfaces.arrays import Mask, Scores
from windlass.plugin.interfaces.cluster_view import NodeColumns, NodeInfo, PodInfo
from windlass.plugin.interfaces.scheduler import MAX_SCORE, Rejection

with suppress(ModuleNotFoundError):  # only the scheduler calls these adapters, and NumPy is installed with it
    import numpy as np

NodeFilter: TypeAlias = Callable[[PodInfo, NodeInfo], str | None]
NodeScore: TypeAlias = Callable[[PodInfo, NodeInfo], float]


class PerNodeFilter:
    """A `filter` plugin around a function that returns None if the node fits, or else the reason."""

    def __init__(self, function: NodeFilter) -> None:
        self._function = function

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """Call the function for each node, and group the rejections by reason."""
        rows: dict[str, Mask] = {}
        for row, node in enumerate(nodes.node_infos()):
            reason = self._function(pod, node)
            if reason is not None:
                rows.setdefault(reason, np.zeros(nodes.size, dtype=np.bool_))[row] = True
        return [Rejection(reason, mask) for reason, mask in rows.items()]


class PerNodeScore:
    """A `score` plugin around a function that returns 0 to 100. Other values are clipped."""

    def __init__(self, function: NodeScore) -> None:
        self._function = function

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores:
        """Call the function for each node."""
        values = np.fromiter((self._function(pod, node) for node in nodes.node_infos()), np.float64, nodes.size)
        return np.clip(values, 0.0, MAX_SCORE)


def per_node_filter(function: NodeFilter) -> PerNodeFilter:
    """Return a filter plugin for `function(pod, node) -> reason | None`, which must depend only on its arguments."""
    return PerNodeFilter(function)


def per_node_score(function: NodeScore) -> PerNodeScore:
    """Return a score plugin for `function(pod, node) -> 0..100`, which must depend only on its arguments."""
    return PerNodeScore(function)
