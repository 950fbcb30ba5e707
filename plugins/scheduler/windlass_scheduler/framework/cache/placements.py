"""The pods on each node, with their affinity data, counts per owner, and host ports."""

from collections import Counter, OrderedDict
from collections.abc import Hashable, Sequence
from typing import TYPE_CHECKING

import numpy as np

from windlass.plugin.interfaces.arrays import Counts, Mask
from windlass.plugin.interfaces.cluster_view import HostPort, Neighbour, PodInfo, PodRequirements
from windlass_scheduler.framework.cache.labels import LabelColumns
from windlass_scheduler.framework.cache.tallies import Tallies, count_at
from windlass_scheduler.pod_selection import affinity_terms

if TYPE_CHECKING:
    import numpy.typing as npt

ANY_ADDRESS = "0.0.0.0"  # noqa: S104 - compared with, never listened on
DENSE_LIMIT = 64
"""How many counts are cached as whole columns. Others are rebuilt from the sparse form on demand."""


class SparseCounts:
    """Counts per (key, row), kept sparse, with whole columns for the keys in use."""

    def __init__(self) -> None:
        self._sparse: dict[Hashable, dict[int, int]] = {}
        self._dense: OrderedDict[Hashable, Counts] = OrderedDict()

    def change(self, key: Hashable, row: int, delta: int) -> None:
        """Add to one count. A count of zero is removed."""
        count_at(self._sparse, key, row, delta)
        column = self._dense.get(key)
        if column is not None and row < len(column):
            column[row] += delta

    def column(self, key: Hashable, size: int) -> Counts:
        """Return the counts of rows 0..size-1. The caller must not modify the result."""
        column = self._dense.get(key)
        if column is None or len(column) < size:
            column = np.zeros(size, dtype=np.int64)
            rows = self._sparse.get(key)
            if rows:
                column[np.fromiter(rows, np.intp, len(rows))] = np.fromiter(rows.values(), np.int64, len(rows))
            self._dense[key] = column
            if len(self._dense) > DENSE_LIMIT:
                self._dense.popitem(last=False)
        return column[:size]


class HostPortTable:
    """The host ports in use on each node."""

    def __init__(self) -> None:
        self._holders: dict[tuple[str, int], dict[int, dict[str, int]]] = {}

    def change(self, ports: Sequence[HostPort], row: int, delta: int) -> None:
        """Allocate (1) or release (-1) ports on a row."""
        for ip, protocol, port in ports:
            rows = self._holders.setdefault((protocol, port), {})
            addresses = rows.setdefault(row, {})
            addresses[ip] = addresses.get(ip, 0) + delta
            if addresses[ip] == 0:
                del addresses[ip]
            if not addresses:
                del rows[row]
            if not rows:
                del self._holders[protocol, port]

    def conflicts(self, ports: Sequence[HostPort], size: int) -> Mask:
        """Return the rows where a port conflicts: same number and protocol, and the same or a wildcard address."""
        mask = np.zeros(size, dtype=np.bool_)
        for ip, protocol, port in ports:
            for row, addresses in self._holders.get((protocol, port), {}).items():
                if ip == ANY_ADDRESS or ip in addresses or ANY_ADDRESS in addresses:
                    mask[row] = True
        return mask


def topology_keys(neighbour: Neighbour) -> set[str]:
    """Return the topology keys of a pod's (anti)affinity terms, including preferred ones."""
    return {term["topologyKey"] for term in affinity_terms(neighbour)}


class Placements:
    """The pods on each row, with columnar queries over them."""

    def __init__(self, labels: LabelColumns) -> None:
        self.ports = HostPortTable()
        self.tallies = Tallies(labels)
        self.topologies: Counter[str] = Counter()
        """How many pods have (anti)affinity terms with each topology key."""
        self.priorities: Counter[int] = Counter()
        """How many pods have each priority."""
        self._owners = SparseCounts()
        self._rows: dict[int, dict[str, PodInfo]] = {}
        self._row_of: dict[str, int] = {}

    def row_of(self, uid: str) -> int | None:
        """Return the row that a pod is on, or None."""
        return self._row_of.get(uid)

    def get(self, uid: str) -> PodInfo | None:
        """Return a pod that is on some row, or None."""
        row = self._row_of.get(uid)
        return None if row is None else self._rows[row][uid]

    def pods(self, row: int) -> list[PodInfo]:
        """Return the pods on a row."""
        return list(self._rows.get(row, {}).values())

    def add(self, pod: PodInfo, row: int) -> None:
        """Add a pod to a row. It must not be placed yet."""
        self._rows.setdefault(row, {})[pod.uid] = pod
        self._row_of[pod.uid] = row
        self.priorities[pod.priority] += 1
        self._count(pod.requirements, row, 1)

    def remove(self, uid: str) -> tuple[PodInfo, int]:
        """Remove a pod and return it with its row. Raises KeyError if it is not placed."""
        row = self._row_of.pop(uid)
        pod = self._rows[row].pop(uid)
        if not self._rows[row]:
            del self._rows[row]
        self.priorities[pod.priority] -= 1
        if not self.priorities[pod.priority]:
            del self.priorities[pod.priority]
        self._count(pod.requirements, row, -1)
        return pod, row

    def replace(self, pod: PodInfo) -> None:
        """Swap in a newer version of a pod with the same priority, owner, host ports and affinity terms."""
        row = self._row_of[pod.uid]
        old_neighbour = self._rows[row][pod.uid].requirements.neighbour
        self._rows[row][pod.uid] = pod
        if pod.requirements.neighbour is not old_neighbour:
            self.tallies.change(old_neighbour, row, -1)
            self.tallies.change(pod.requirements.neighbour, row, 1)

    def _count(self, requirements: PodRequirements, row: int, delta: int) -> None:
        neighbour = requirements.neighbour
        self.tallies.change(neighbour, row, delta)
        if requirements.owner_uid:
            self._owners.change(requirements.owner_uid, row, delta)
        if neighbour.pod_affinity or neighbour.pod_anti_affinity:
            self._count_topologies(neighbour, delta)
        if requirements.host_ports:
            self.ports.change(requirements.host_ports, row, delta)

    def _count_topologies(self, neighbour: Neighbour, delta: int) -> None:
        for topology_key in topology_keys(neighbour):
            self.topologies[topology_key] += delta
            if not self.topologies[topology_key]:
                del self.topologies[topology_key]

    def still_conflicts(self, ports: Sequence[HostPort], row: int, without: Sequence[PodInfo]) -> bool:
        """Return whether one of the ports is in use on a row by a pod that is not in `without`."""
        left = HostPortTable()
        gone = {pod.uid for pod in without}
        for uid, pod in self._rows.get(row, {}).items():
            if uid not in gone:
                left.change(pod.requirements.host_ports, 0, 1)
        return bool(left.conflicts(ports, 1)[0])

    def owner_column(self, owner_uid: str, size: int) -> Counts:
        """Return how many pods of a controller each row has."""
        return self._owners.column(owner_uid, size)


def grown(array: npt.NDArray[np.generic], capacity: int) -> npt.NDArray[np.generic]:
    """Return a copy of an array whose last axis is padded with zeros to `capacity`."""
    bigger = np.zeros((*array.shape[:-1], capacity), dtype=array.dtype)
    bigger[..., : array.shape[-1]] = array
    return bigger
