"""The scheduler behind `windlass.testing.conformance.scheduler`, which finds it through an entry point."""

from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from windlass import Obj
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass.plugin.interfaces.scheduler import Code, SchedulerPluginRegistration
from windlass_scheduler.framework.batch import BatchPlanner
from windlass_scheduler.framework.cache.columns import NodeTable
from windlass_scheduler.framework.cache.podinfo import PodParser
from windlass_scheduler.framework.cache.view import TableView
from windlass_scheduler.framework.runtime import Framework, load_plugins


class Replay:
    """Places pods with one plugin, and evaluates the plugin without the cache before each placement."""

    def __init__(self, plugin: Any, nodes: Sequence[Obj]) -> None:
        registration = SchedulerPluginRegistration(type(plugin).__name__, lambda _options: plugin)
        self._framework = Framework(load_plugins([registration], {}))
        self._table = NodeTable()
        self._table.followers.append(self._framework)
        self._parser = PodParser(self._framework.equivalence_keys, lambda _pod: self._framework.has("choose_device"))
        self._planner = BatchPlanner(self._framework, self._table)
        for node in nodes:
            self._table.set_node(node)

    def place(self, pods: Sequence[Obj]) -> Iterator[tuple[str, dict[str, float]]]:
        """Place pods as one batch. Yield each pod's node, or '', and the uncached scores of the feasible nodes."""
        for index, obj in enumerate(pods):
            pod = self._parser.parse(obj)
            fresh = self._fresh_scores(pod)
            row = self._planner.place(pod, len(pods) - index - 1)
            node_name = self._table.names[row] if isinstance(row, int) else ""
            if node_name:
                status = self._framework.reserve(pod, node_name, self._planner.skipped(pod))
                if status.code is not Code.SUCCESS:
                    self._table.forget(pod.uid)
            yield node_name, fresh

    def undo(self, obj: Obj, node_name: str) -> None:
        """Undo a placement, as after a failed binding."""
        pod = self._parser.parse(obj)
        self._framework.unreserve(pod, node_name, frozenset())
        self._table.forget(pod.uid)

    def _fresh_scores(self, pod: PodInfo) -> dict[str, float]:
        view = TableView(self._table, pod.requirements)
        found = self._framework.pre_filter(pod, view)
        if found.rejected_by:
            return {}
        scores = self._framework.total_score(pod, view, found.skipped)
        rows = np.flatnonzero(self._framework.feasible(pod, view, found.skipped))
        return {self._table.names[row]: float(scores[row]) for row in rows}
