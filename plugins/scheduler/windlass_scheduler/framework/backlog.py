"""Keeps an overloaded replay's time proportional to its trace, by leaving out attempts that must fail.

A live scheduler retries all waiting pods of a class when one fits, and every waiting pod every five minutes. Over a
trace of months, that is quadratic. So a pod that only lacks resources is shelved until a node has them, counting those
of pods with a lower priority as free. The scheduler then decides about it as usual.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import numpy as np

from windlass.plugin.interfaces.arrays import Counts
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass_scheduler.framework.cache.columns import NodeTable
from windlass_scheduler.framework.cache.view import TableView
from windlass_scheduler.framework.queue import Place, QueuedPod, SchedulingQueue


class _Shelf:
    """Pods that differ only in their amounts, by arrival. `needs` has a column for each: its requests and its share."""

    def __init__(self, resources: Sequence[str], node_names: frozenset[str]) -> None:
        self.resources = resources
        self.node_names = node_names
        self.pods: list[QueuedPod] = []
        self.needs: Counts = np.empty((len(resources) + 1, 0), dtype=np.int64)

    def index(self, queued: QueuedPod) -> int:
        return bisect_left(self.pods, queued.sequence, key=lambda other: other.sequence)

    def first_fit(self, table: NodeTable, row: int) -> QueuedPod | None:
        """Return the first pod for which a row has enough resources, if necessary by preemption."""
        if not self.pods or table.names[row] not in self.node_names:
            return None
        pod = self.pods[0].pod
        lower = [other for other in table.placements.pods(row) if other.priority < pod.priority]
        node = TableView(
            table, pod.requirements, np.array([row]), removed=table.removed([row], [lower]) if lower else None
        )
        free = [node.allocatable(name)[0] - node.requested(name)[0] for name in self.resources]
        share = pod.requirements.device_share
        free.append(node.free_shares(share.resource).max() if share else 0)
        fits = (self.needs <= np.array(free)[:, np.newaxis]).all(axis=0)
        return self.pods[fits.argmax()] if fits.any() else None


class BacklogQueue(SchedulingQueue):
    """A queue that can shelve unschedulable pods. It must follow the table's pods, as a `PodFollower`."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._shelves: dict[tuple[object, ...], _Shelf] = {}
        self._shelved: dict[QueuedPod, _Shelf] = {}
        self._freed: set[str] = set()
        """The nodes on which a shelved pod may fit."""
        self._failed: dict[QueuedPod, None] = {}
        """Includes every pod that waits for a timer."""

    def shelve(self, queued: QueuedPod, node_names: Iterable[str]) -> None:
        """Set an unschedulable pod aside until one of these nodes has the resources that it requests."""
        super()._leave_unschedulable(queued)
        requests = {name: amount for name, amount in queued.pod.requirements.requests.items() if amount > 0}
        share = queued.pod.requirements.device_share
        kind = (tuple(requests), frozenset(node_names))
        key = queued.pod.priority, share and share.resource, *kind
        shelf = self._shelved[queued] = self._shelves.setdefault(key, _Shelf(*kind))
        index = shelf.index(queued)
        shelf.pods.insert(index, queued)
        shelf.needs = np.insert(shelf.needs, index, [*requests.values(), share.thousandths if share else 0], axis=1)

    def unshelve(self, table: NodeTable) -> Iterator[QueuedPod]:
        """Return the pods that may fit to the unschedulable set, and yield each: by priority, and then by arrival."""
        while self._shelved and self._freed:
            rows = [table.rows[name] for name in self._freed if name in table.rows]
            fits = [shelf.first_fit(table, row) for row in rows for shelf in self._shelves.values()]
            found = [queued for queued in fits if queued]
            if not found:
                break
            yield self._return(min(found, key=lambda queued: (-queued.pod.priority, queued.sequence)))
        self._freed.clear()

    def pop_batch(self, limit: int) -> list[QueuedPod]:
        """See `SchedulingQueue`. While `unshelve` has more, a batch could overtake them."""
        return super().pop_batch(1 if self._shelved and self._freed else limit)

    def timed(self) -> list[QueuedPod]:
        """Return only the pods that wait for a timer."""
        self._failed = {queued: None for queued in self._failed if self._is_timed(queued)}
        return list(self._failed)

    def add_pod(self, pod: PodInfo, node_name: str) -> None:
        """See `PodFollower`."""

    def remove_pod(self, _pod: PodInfo, node_name: str) -> None:
        """See `PodFollower`."""
        self._freed.add(node_name)

    def record_node_change(self) -> None:
        """See `SchedulingQueue`. Any pod may fit now."""
        super().record_node_change()
        for queued in list(self._shelved):
            self._return(queued)

    def _is_timed(self, queued: QueuedPod) -> bool:
        is_waiting = queued.place in {Place.BACKOFF, Place.UNSCHEDULABLE} and self.get(queued.pod.uid) is queued
        return is_waiting and queued not in self._shelved

    def _return(self, queued: QueuedPod) -> QueuedPod:
        self._leave_unschedulable(queued)
        self._join_unschedulable(queued)
        self._failed[queued] = None
        return queued

    def _set_backoff(self, queued: QueuedPod) -> None:
        super()._set_backoff(queued)
        self._failed[queued] = None

    def _leave_unschedulable(self, queued: QueuedPod) -> None:
        if shelf := self._shelved.pop(queued, None):
            index = shelf.index(queued)
            del shelf.pods[index]
            shelf.needs = np.delete(shelf.needs, index, axis=1)
        else:
            super()._leave_unschedulable(queued)
