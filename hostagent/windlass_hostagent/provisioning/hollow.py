"""Simulated volumes for hollow nodes: claims are bound as on real nodes, and nothing touches the disk."""

from collections.abc import Mapping

from windlass import Obj, VolumeDriverError
from windlass.apimachinery.names import HOSTPATH_PROVISIONER
from windlass.plugin.interfaces.volume import CreatedSnapshot, CreatedVolume, CreateVolumeRequest


class HollowProvisioner:
    """Reserves capacity up to the size of the node's disk."""

    provisioner = HOSTPATH_PROVISIONER

    def __init__(self, capacity_bytes: int) -> None:
        self._capacity = capacity_bytes
        self._reserved: dict[str, int] = {}

    async def create_volume(self, request: CreateVolumeRequest) -> CreatedVolume:
        """Reserve the capacity."""
        if request.name not in self._reserved:
            self._reserve(request.name, request.capacity_bytes)
        return CreatedVolume(self._reserved[request.name], {"local": {"path": f"/hollow/{request.name}"}})

    async def delete_volume(self, persistent_volume: Obj) -> None:
        """Release the capacity."""
        self._reserved.pop(persistent_volume["metadata"]["name"], None)

    async def get_capacity(self, parameters: Mapping[str, str]) -> int:  # noqa: ARG002 - one disk for all classes
        """Return the capacity that is not reserved."""
        return self._capacity - sum(self._reserved.values())

    async def expand_volume(self, persistent_volume: Obj, capacity_bytes: int) -> int:
        """Reserve more capacity."""
        name = persistent_volume["metadata"]["name"]
        if capacity_bytes > self._reserved.get(name, 0):
            self._reserve(name, capacity_bytes)
        return self._reserved[name]

    async def create_snapshot(self, name: str, persistent_volume: Obj) -> CreatedSnapshot:
        """Simulate a snapshot."""
        return CreatedSnapshot(name, self._reserved.get(persistent_volume["metadata"]["name"], 0))

    async def delete_snapshot(self, handle: str) -> None:
        """Do nothing."""

    def _reserve(self, name: str, wanted: int) -> None:
        available = self._capacity - sum(size for other, size in self._reserved.items() if other != name)
        if wanted > available:
            raise VolumeDriverError(
                f"not enough free space: {wanted} bytes requested, {available} available", reason="ResourceExhausted"
            )
        self._reserved[name] = wanted
