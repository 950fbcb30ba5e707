"""The plugins' view of the node table: all rows or a subset, optionally with simulated changes."""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from dataclasses import replace

import numpy as np

from windlass.plugin.interfaces.arrays import Counts, Mask, Scores
from windlass.plugin.interfaces.cluster_view import HostPort, Neighbour, NodeInfo, PodRequirements, Taint, Tally, Weigh
from windlass_scheduler.framework.cache.columns import NONZERO, POD_COUNT, REQUESTED, NodeTable, RemovedPods
from windlass_scheduler.framework.cache.shares import free_shares, subtract_shares
from windlass_scheduler.framework.cache.tallies import RunningTally


class TableView:
    """Implements `NodeColumns` over `rows`, or over all rows for None.

    It can simulate `ahead` more pods of the class on each row, or the removal of the pods in `removed`.
    """

    def __init__(
        self,
        table: NodeTable,
        requirements: PodRequirements,
        rows: Counts | None = None,
        ahead: Counts | None = None,
        *,
        removed: RemovedPods | None = None,
    ) -> None:
        self._removed = removed
        self._table = table
        self._requirements = requirements
        self._rows = rows
        self._ahead = ahead

    @property
    def size(self) -> int:
        """Return the number of rows."""
        return self._table.size if self._rows is None else len(self._rows)

    def _pick(self, column: Counts) -> Counts:
        return column[: self._table.size] if self._rows is None else column[self._rows]

    def _pick_mask(self, column: Mask) -> Mask:
        return column[: self._table.size] if self._rows is None else column[self._rows]

    def _plus(self, column: Counts, each: int) -> Counts:
        picked = self._pick(column)
        return picked if self._ahead is None or not each else picked + self._ahead * each

    def _held(self, line: int, each: int) -> Counts:
        held = self._plus(self._table.held[line], each)
        return held if self._removed is None else held - self._removed.held[line]

    def valid(self) -> Mask:
        """Return which rows have a node. Only the framework calls this."""
        return self._pick_mask(self._table.valid)

    def names(self, chosen: Mask) -> list[str]:
        """Return the node names of the chosen rows. Only the framework calls this."""
        rows = np.flatnonzero(chosen) if self._rows is None else self._rows[chosen]
        return [self._table.names[row] for row in rows.tolist()]

    def allocatable(self, resource: str) -> Counts:
        """See `NodeColumns`."""
        index = self._table.resources.get(resource)
        return np.zeros(self.size, dtype=np.int64) if index is None else self._pick(self._table.allocatable[index])

    def requested(self, resource: str) -> Counts:
        """See `NodeColumns`."""
        index = self._table.resources.get(resource)
        if index is None:
            return np.zeros(self.size, dtype=np.int64)
        return self._held(REQUESTED + index, self._requirements.requests.get(resource, 0))

    def free_shares(self, resource: str) -> Counts:
        """See `NodeColumns`. Pods with a share are never simulated ahead, because plugins choose their devices."""
        allocatable = self.allocatable(resource)
        used = self._pick(self._table.shares.used(resource, self._table.size, int(allocatable.max(initial=0))))
        if self._removed is not None:
            used = used.copy()
            for row, pods in zip(used, self._removed.pods, strict=True):
                subtract_shares(row, resource, pods)
        return free_shares(used, allocatable, self.requested(resource))

    def nonzero_requested(self, resource: str) -> Counts:
        """See `NodeColumns`."""
        return self._held(NONZERO[resource], self._requirements.nonzero_requests.get(resource, 0))

    def allowed_pods(self) -> Counts:
        """See `NodeColumns`."""
        return self._pick(self._table.allowed_pods)

    def pod_counts(self) -> Counts:
        """See `NodeColumns`."""
        return self._held(POD_COUNT, 1)

    def unschedulable(self) -> Mask:
        """See `NodeColumns`."""
        return self._pick_mask(self._table.unschedulable)

    def taint_sets(self) -> Sequence[tuple[Taint, ...]]:
        """See `NodeColumns`."""
        return self._table.taint_sets

    def taint_set_codes(self) -> Counts:
        """See `NodeColumns`."""
        return self._pick(self._table.taint_codes)

    def label_codes(self, key: str) -> Counts:
        """See `NodeColumns`."""
        return self._pick(self._table.labels.codes(key))

    def label_exists(self, key: str) -> Mask:
        """See `NodeColumns`."""
        return self.label_codes(key) >= 0

    def label_in(self, key: str, values: Iterable[str]) -> Mask:
        """See `NodeColumns`."""
        return self._table.labels.is_in(key, values, self.label_codes(key))

    def label_numbers(self, key: str) -> Scores:
        """See `NodeColumns`."""
        return self._table.labels.numbers(key, self.label_codes(key))

    def name_in(self, names: Iterable[str]) -> Mask:
        """See `NodeColumns`."""
        mask = np.zeros(self._table.size, dtype=np.bool_)
        for name in names:
            row = self._table.rows.get(name)
            if row is not None:
                mask[row] = True
        return self._pick_mask(mask)

    def image_sizes(self, image: str) -> Counts:
        """See `NodeColumns`."""
        return self._pick(self._table.images.column(image, self._table.size))

    def image_share(self, image: str) -> float:
        """See `NodeColumns`."""
        return self._table.images.count(image) / max(self._table.node_count, 1)

    def host_port_conflicts(self, ports: Sequence[HostPort]) -> Mask:
        """See `NodeColumns`."""
        mask = self._pick_mask(self._table.placements.ports.conflicts(ports, self._table.size))
        if self._removed is not None and self._rows is not None:
            return np.array(
                [
                    clashes and self._table.placements.still_conflicts(ports, int(row), some)
                    for clashes, row, some in zip(mask, self._rows, self._removed.pods, strict=True)
                ],
                dtype=np.bool_,
            )
        if self._ahead is not None and ports:
            # The simulated pods are of the same class, so they use the same ports.
            mask = mask | (self._ahead > 0)
        return mask

    def owner_pods(self, owner_uid: str) -> Counts:
        """See `NodeColumns`."""
        column = self._table.placements.owner_column(owner_uid, self._table.size)
        owned = self._plus(column, 1 if owner_uid == self._requirements.owner_uid else 0)
        if self._removed is None:
            return owned
        return owned - self._removed.summed(lambda pod: pod.requirements.owner_uid == owner_uid)

    def tally(self, key: Hashable, weighing: Callable[[], Weigh]) -> Tally:
        """See `NodeColumns`."""
        return _TallyView(self._table.placements.tallies.get(key, weighing), self)

    def tallied(self, tally: RunningTally) -> Counts:
        """Return a tally's sum for each of the view's rows, including simulated pods."""
        picked = self._pick(tally.rows(self._table.size))
        if self._removed is not None:
            return picked - self._removed.summed(lambda pod: tally.weight(pod.requirements.neighbour))
        return picked if self._ahead is None else picked + self._ahead * tally.weight(self._requirements.neighbour)

    def affinity_topologies(self) -> Collection[str]:
        """See `NodeColumns`."""
        return self._table.placements.topologies

    def domain_sizes(self, key: str) -> Counts:
        """See `NodeColumns`."""
        return self._table.labels.sizes(key)

    def namespace_labels(self, namespace: str) -> Mapping[str, str]:
        """See `NodeColumns`."""
        return self._table.namespace_labels.get(namespace, {})

    def node_infos(self) -> Sequence[NodeInfo]:
        """See `NodeColumns`. Rows without a node have an entry here, and are dropped from results later."""
        rows = range(self._table.size) if self._rows is None else self._rows.tolist()
        infos = [self._table.node_info(row) for row in rows]
        if self._removed is not None:
            return self._with_removed(infos)
        if self._ahead is None:
            return infos
        return [self._with_ahead(info, int(count)) for info, count in zip(infos, self._ahead, strict=True)]

    def _with_removed(self, infos: Sequence[NodeInfo]) -> list[NodeInfo]:
        requested = {name: self.requested(name).tolist() for name in self._table.resources}
        return [
            replace(info, requested={name: amounts[index] for name, amounts in requested.items()}, pod_count=count)
            for index, (info, count) in enumerate(zip(infos, self.pod_counts().tolist(), strict=True))
        ]

    def _with_ahead(self, info: NodeInfo, count: int) -> NodeInfo:
        if not count:
            return info
        requested = dict(info.requested)
        for name, amount in self._requirements.requests.items():
            requested[name] = requested.get(name, 0) + amount * count
        return replace(info, requested=requested, pod_count=info.pod_count + count)


class _TallyView:
    """Implements `Tally` for the rows of a view."""

    __slots__ = ("_tally", "_view")

    def __init__(self, tally: RunningTally, view: TableView) -> None:
        self._tally = tally
        self._view = view

    @property
    def total(self) -> int:
        """See `Tally`."""
        return self._tally.total

    @property
    def counted(self) -> int:
        """See `Tally`."""
        return self._tally.counted

    def weight(self, neighbour: Neighbour) -> int:
        """See `Tally`."""
        return self._tally.weight(neighbour)

    def by_node(self) -> Counts:
        """See `Tally`."""
        return self._view.tallied(self._tally)

    def by_domain(self, topology_key: str) -> Counts:
        """See `Tally`."""
        return self._tally.by_domain(topology_key)
