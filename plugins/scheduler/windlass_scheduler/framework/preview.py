"""Simulation for `post_filter` plugins: whether a pod would fit if certain other pods were removed."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass_scheduler.framework.batch import BatchPlanner
from windlass_scheduler.framework.cache.columns import NodeTable
from windlass_scheduler.framework.diagnosis import Diagnosis
from windlass_scheduler.framework.nominations import is_placeholder


class TablePreview:
    """Implements `Preview` over the node table, for one pod that found no node."""

    def __init__(
        self,
        planner: BatchPlanner,
        table: NodeTable,
        pod: PodInfo,
        diagnosis: Diagnosis,
        *,
        budgets: Callable[[], Sequence[Mapping[str, Any]]] = tuple,
    ) -> None:
        self._planner = planner
        self._budgets = budgets
        self._table = table
        self._pod = pod
        self._diagnosis = diagnosis

    def candidates(self) -> Sequence[str]:
        """See `Preview`."""
        return self._diagnosis.candidates

    def total(self) -> int:
        """See `Preview`."""
        return self._diagnosis.total

    def pods(self, node_name: str) -> Sequence[PodInfo]:
        """See `Preview`."""
        return [pod for pod in self._table.placements.pods(self._table.rows[node_name]) if not is_placeholder(pod)]

    def has_lower_priority(self) -> bool:
        """Return whether any pod on any node has a lower priority. For the built-in preemption."""
        return any(priority < self._pod.priority for priority in self._table.placements.priorities)

    def fits_each(self, trials: Sequence[tuple[str, Sequence[PodInfo]]]) -> Sequence[bool]:
        """See `Preview`."""
        rows = [self._table.rows[node_name] for node_name, _ in trials]
        results = self._planner.fits_without(self._pod, rows, [pods for _, pods in trials])
        if results is not None:
            return results
        return [self._fits(row, pods) for row, (_, pods) in zip(rows, trials, strict=True)]

    def _fits(self, row: int, without: Sequence[PodInfo]) -> bool:
        """Evaluate one node with the pods actually removed from the table, because other nodes may depend on them."""
        with self._without(without, row):
            return self._planner.fits(self._pod, row)

    def version(self, node_name: str) -> int:
        """See `Preview`."""
        if self._planner.is_alone(self._pod):
            return int(self._table.row_versions[self._table.rows[node_name]])
        return self._table.version

    def disruption_budgets(self) -> Sequence[Mapping[str, Any]]:
        """See `Preview`."""
        return self._budgets()

    @contextmanager
    def _without(self, pods: Sequence[PodInfo], row: int) -> Iterator[None]:
        present = [pod for pod in pods if self._table.placements.row_of(pod.uid) == row]
        assumed = {pod.uid for pod in present if self._table.is_assumed(pod.uid)}
        for pod in present:
            self._table.remove_pod(pod.uid)
        try:
            yield
        finally:
            for pod in present:
                if pod.uid in assumed:
                    self._table.assume(pod, row)
                else:
                    self._table.set_pod(pod, self._table.names[row])
