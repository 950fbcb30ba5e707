"""Capacity reserved for pods that have preempted others and wait for their victims to terminate."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import replace
from itertools import starmap
from typing import NamedTuple

from windlass.plugin.interfaces.cluster_view import PodInfo, PodRequirements
from windlass_scheduler.framework.batch import BatchPlanner
from windlass_scheduler.framework.cache.columns import NodeTable
from windlass_scheduler.framework.profiles import Profiles

PREFIX = "nominated/"
_UNCHANGED = nullcontext()


def is_placeholder(pod: PodInfo) -> bool:
    """Return whether a pod in the table only reserves capacity for a nominated pod."""
    return pod.uid.startswith(PREFIX)


class _Nomination(NamedTuple):
    pod: PodInfo
    placeholder: PodInfo
    node_name: str

    def yields_to(self, pod: PodInfo) -> bool:
        return self.pod.uid == pod.uid or self.pod.priority < pod.priority


class Nominations:
    """The nominated nodes of pending pods. Placeholders in the table reserve their capacity.

    `waits` returns whether a pod is still pending. Bound and deleted pods are removed by `prune`.
    """

    def __init__(self, table: NodeTable, waits: Callable[[str], bool]) -> None:
        self._table = table
        self._waits = waits
        self._nominated: dict[str, _Nomination] = {}
        self._min_priority = 0
        """A lower bound of the nominated pods' priorities."""

    def nominate(self, pod: PodInfo, node_name: str) -> None:
        """Reserve capacity for a pod on a node until the pod is bound or deleted."""
        self.release(pod.uid)
        self._min_priority = min(pod.priority, self._min_priority) if self._nominated else pod.priority
        self._nominated[pod.uid] = _Nomination(pod, replace(pod, uid=PREFIX + pod.uid), node_name)
        self.reserve(pod.uid)

    def reserve(self, uid: str) -> int | None:
        """Add an unplaced pod's placeholder to the table. Return its row, or None if nothing is reserved."""
        nomination = self._nominated.get(uid)
        table = self._table
        if nomination is None or not table.has_node(nomination.node_name) or table.placements.row_of(uid) is not None:
            return None
        if table.placements.row_of(nomination.placeholder.uid) is None:
            table.assume(nomination.placeholder, table.rows[nomination.node_name])
        return table.rows[nomination.node_name]

    def release(self, uid: str) -> int | None:
        """Remove a pod's nomination, if it has one; return the row whose capacity is freed."""
        nomination = self._nominated.pop(uid, None)
        if nomination is None:
            return None
        self._table.forget(nomination.placeholder.uid)
        return self._table.rows.get(nomination.node_name)

    def prune(self) -> list[int]:
        """Remove the nominations of bound or deleted pods and of deleted nodes; return their rows."""
        obsolete = [
            uid
            for uid, nomination in self._nominated.items()
            if not (self._waits(uid) and self._table.has_node(nomination.node_name))
        ]
        rows = []
        for uid in obsolete:
            row = self.release(uid)
            if row is not None:
                rows.append(row)
        return rows

    def reconsider(self, pod: PodInfo) -> int | None:
        """Release the nomination of a pod that is still unschedulable, unless a victim is still terminating."""
        nomination = self._nominated.get(pod.uid)
        row = self._table.rows.get(nomination.node_name) if nomination else None
        on_node = [] if row is None else self._table.placements.pods(row)
        if any(other.obj["metadata"].get("deletionTimestamp") and other.priority < pod.priority for other in on_node):
            return None
        return self.release(pod.uid)

    def on(self, rows: Iterable[int]) -> list[PodInfo]:
        """Return the pods that are nominated to one of these rows."""
        return [nomination.pod for row in rows for nomination in self._reserved_on(row)] if self._nominated else []

    def _reserved_on(self, row: int) -> list[_Nomination]:
        placeholders = filter(is_placeholder, self._table.placements.pods(row))
        return [self._nominated[placeholder.uid.removeprefix(PREFIX)] for placeholder in placeholders]

    def fitting(self, pods: Iterable[PodInfo], profiles: Profiles) -> Iterator[tuple[PodInfo, int]]:
        """Yield the pods that pass all filters on their nominated node, each with that row.

        The caller may place each pod before it takes the next, because the pod replaces its placeholder. Equal pods are
        evaluated together where plugins allow it. Raises PluginFailureError.
        """
        classes: defaultdict[PodRequirements, dict[PodInfo, int]] = defaultdict(dict)
        for pod in pods if self._nominated else ():
            nomination = self._nominated.get(pod.uid)
            if nomination is not None and nomination.pod.requirements is not pod.requirements:
                self.nominate(pod, nomination.node_name)  # the placeholder must reserve the pod's current requirements
            row = self._table.placements.row_of(PREFIX + pod.uid)
            if row is not None:
                classes[pod.requirements][pod] = row
        for rows in classes.values():
            first = next(iter(rows))
            planner = profiles.of(first).planner
            results = planner.fits_without(first, list(rows.values()), list(starmap(self._yielding, rows.items())))
            for index, (pod, row) in enumerate(rows.items()):
                if self._fits(pod, row, planner) if results is None else results[index]:
                    yield pod, row

    def _yielding(self, pod: PodInfo, row: int) -> list[PodInfo]:
        return [nomination.placeholder for nomination in self._reserved_on(row) if nomination.yields_to(pod)]

    def _fits(self, pod: PodInfo, row: int, planner: BatchPlanner) -> bool:
        with self.released_for(pod):
            return planner.fits(pod, row)

    def released_for(self, pod: PodInfo) -> AbstractContextManager[None]:
        """While this pod is placed, free the capacity reserved for it and for pods of lower priority."""
        if self._nominated and pod.priority > self._min_priority:
            return self._suspended([uid for uid, nomination in self._nominated.items() if nomination.yields_to(pod)])
        return self._suspended([pod.uid]) if pod.uid in self._nominated else _UNCHANGED

    @contextmanager
    def _suspended(self, uids: Sequence[str]) -> Iterator[None]:
        for uid in uids:
            self._table.forget(self._nominated[uid].placeholder.uid)
        try:
            yield
        finally:
            for uid in uids:
                self.reserve(uid)
