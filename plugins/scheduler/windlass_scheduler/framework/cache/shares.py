"""The shares of devices that pods hold, per node and device.

The scheduler numbers a node's devices only for sharing: the node gives the pods with one number the same device, and
chooses whole devices itself. A shared device counts once in the node's requests, however many pods are on it. So
plugins that know nothing of shares see how many devices are in use.
"""

from collections.abc import Sequence

import numpy as np

from windlass.plugin.interfaces.arrays import Counts
from windlass.plugin.interfaces.cluster_view import DeviceShare, PodInfo
from windlass_kinds.core.v1.nodes.devices import MAX_SHARED_DEVICES, WHOLE_DEVICE


class SharedDevices:
    """For each resource, the thousandths in use, with one row per node and one column per device."""

    def __init__(self) -> None:
        self._used: dict[str, Counts] = {}

    def used(self, resource: str, size: int, devices: int = 0) -> Counts:
        """Return a resource's matrix, with at least `size` rows and `devices` columns."""
        matrix = self._used.get(resource)
        if matrix is None:
            matrix = self._used[resource] = np.zeros((size, 1), dtype=np.int64)
        missing = max(size - matrix.shape[0], 0), max(min(devices, MAX_SHARED_DEVICES) - matrix.shape[1], 0)
        if any(missing):
            matrix = self._used[resource] = np.pad(matrix, [(0, count) for count in missing])
        return matrix

    def change(self, share: DeviceShare, row: int, device: int | None, sign: int) -> int:
        """Add (1) or remove (-1) a share, and return by how many the node's devices in use change."""
        if device is None:
            return sign
        used = self.used(share.resource, row + 1, device + 1)
        was_in_use = bool(used[row, device])
        used[row, device] += sign * share.thousandths
        return bool(used[row, device]) - was_in_use

    def freed(self, resource: str, row: int, pods: Sequence[PodInfo]) -> int:
        """Return how many devices of a row would be free without the shares of these pods."""
        used = self.used(resource, row + 1)[row]
        left = used.copy()
        subtract_shares(left, resource, pods)
        unnumbered = sum(pod.device is None for pod in _holders(resource, pods))
        return unnumbered + int(np.count_nonzero(used) - np.count_nonzero(left))


def subtract_shares(used: Counts, resource: str, pods: Sequence[PodInfo]) -> None:
    """Take the shares of some pods out of one row, in place."""
    for pod in pods:
        share = pod.requirements.device_share
        if share is not None and share.resource == resource and pod.device is not None:
            used[pod.device] -= share.thousandths


def _holders(resource: str, pods: Sequence[PodInfo]) -> list[PodInfo]:
    holders = []
    for pod in pods:
        share = pod.requirements.device_share
        if share and share.resource == resource:
            holders.append(pod)
    return holders


def free_shares(used: Counts, allocatable: Counts, in_use: Counts) -> Counts:
    """Return the free thousandths of each device.

    They are computed from the shares and each node's numbers of healthy and used devices.
    """
    is_shared = used > 0
    unshared = used.shape[1] - is_shared.sum(axis=1)
    idle = allocatable - in_use
    # Nodes give out whole devices from the first on, so show those as taken. Beyond the last column, show the idle
    # ones.
    taken = np.clip(in_use - is_shared.sum(axis=1), 0, np.maximum(unshared - idle, 0))
    rank = np.cumsum(~is_shared, axis=1) - taken[:, np.newaxis]
    is_idle = (rank > 0) & (rank <= idle[:, np.newaxis])
    free: Counts = np.where(is_shared, np.maximum(WHOLE_DEVICE - used, 0), is_idle * WHOLE_DEVICE)
    # More devices are in use than are healthy, and any of the shared ones may be the broken one.
    free[idle < 0] = 0
    return free
