"""Waits for volumes that an external attacher attaches to this node before they are staged.

The agent and the controller coordinate through the Node's status. The agent lists a volume in `volumesInUse` from
before it is staged until after it is unstaged. The controller removes a volume from `volumesAttached` only while it is
not in use. Both lists are in one object, so each writer sees the other's update, and no volume is detached while a pod
uses it.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Protocol, runtime_checkable

from windlass import ApiError, Clock, ForbiddenError, Obj, VolumeDriverError
from windlass.apis.resources import NODES
from windlass.logs import get_logger
from windlass_kinds.rules.volume_attaching import (
    METADATA,
    attachment_name,
    driver_of,
    is_attach_required,
    node_ids,
    unique_name,
)

RETRY_SECONDS = 5.0
RESOURCE_EXHAUSTED = 8
"""The gRPC status of a driver that can attach no more volumes to a node."""
log = get_logger(__name__)


class AttachLimitError(VolumeDriverError):
    """A CSI `driver` can attach no more volumes to this node."""

    def __init__(self, driver: str) -> None:
        super().__init__(f"the CSI driver {driver} can attach no more volumes to this node")
        self.driver = driver


@runtime_checkable
class LimitUpdating(Protocol):
    """A volume broker whose drivers' limits can change."""

    async def update_limit(self, name: str) -> None:
        """Record a driver's current limit in the CSINode."""
        ...


class NodeAttachments:
    """Tracks which attached volumes the node uses.

    `read` returns an object by kind, namespace and name. `current` returns the last known Node. `recorded` returns the
    PersistentVolumes that are recorded on disk as in use.
    """

    def __init__(
        self,
        client: Any,
        clock: Clock,
        *,
        read: Callable[[str, str, str], Awaitable[Obj | None]],
        current: Callable[[], Obj | None],
        recorded: Callable[[], Iterable[Obj]],
    ) -> None:
        self._client = client
        self._clock = clock
        self._read = read
        self._current = current
        self._recorded = recorded
        self._in_use: set[str] | None = None
        self._stale = asyncio.Event()
        self._loading = asyncio.Lock()
        self._writing = asyncio.Lock()

    async def attach(self, volume: Obj) -> Obj:
        """Return a PersistentVolume with its attacher's `status.attachmentMetadata`, which is None without an attacher.

        One that has it is returned as it is: an agent saw it attached, and has not released it since. Raises
        VolumeDriverError while the volume is not attached, and ApiError.
        """
        status = volume.get("status") or {}
        if METADATA in status or not driver_of(volume):
            return volume
        if not await self.has_attacher(volume):
            return {**volume, "status": {**status, METADATA: None}}
        name = unique_name(volume)
        (await self._load()).add(name)
        node = await self._report()
        if not any(entry["name"] == name for entry in (node.get("status") or {}).get("volumesAttached") or ()):
            await self._check_limit(driver_of(volume), attachment_name(name, node["metadata"]["name"]))
            text = f"Volume not attached according to node status for volume {volume['metadata']['name']}"
            raise VolumeDriverError(text)
        found = await self._read("VolumeAttachment", "", attachment_name(name, node["metadata"]["name"]))
        noted = ((found or {}).get("status") or {}).get(METADATA) or {}
        return {**volume, "status": {**status, METADATA: noted}}

    async def _check_limit(self, driver: str, attachment: str) -> None:
        """Raise AttachLimitError if the node is full, provided that the scheduler can learn the driver's new limit."""
        described = await self._read("CSIDriver", "", driver)
        if not (described and described["spec"].get("nodeAllocatableUpdatePeriodSeconds")):
            return
        try:
            found = await self._read("VolumeAttachment", "", attachment)
        except ForbiddenError:  # a node may read it only once it exists
            return
        error = ((found or {}).get("status") or {}).get("attachError") or {}
        if error.get("errorCode") == RESOURCE_EXHAUSTED:
            raise AttachLimitError(driver)

    async def has_attacher(self, volume: Obj) -> bool:
        """Return whether a PersistentVolume must be attached. Raises ApiError."""
        status = volume.get("status") or {}
        if METADATA in status or not driver_of(volume):
            return status.get(METADATA) is not None
        described = await self._read("CSIDriver", "", driver_of(volume))
        return is_attach_required(described) if described else driver_of(volume) in node_ids(self._current())

    async def release(self, volume: Obj) -> None:
        """Note that a volume is no longer used or recorded on this node. Safe for volumes without an attacher."""
        in_use = await self._load()
        if driver_of(volume) and unique_name(volume) in in_use:
            in_use.discard(unique_name(volume))
            self._stale.set()

    async def run(self) -> None:
        """Keep the Node's `volumesInUse` up to date until cancelled."""
        while True:
            self._stale.clear()
            try:
                await self._report()
            except (ApiError, OSError, VolumeDriverError) as error:
                log.warning("volumes_in_use_not_reported", error=str(error))
                await self._clock.sleep(RETRY_SECONDS)
                continue
            await self._stale.wait()

    async def _load(self) -> set[str]:
        """Return the names of the volumes in use. The first call reads them from an earlier agent's records."""
        async with self._loading:
            if self._in_use is None:
                volumes = await asyncio.to_thread(lambda: list(self._recorded()))
                self._in_use = {
                    unique_name(volume) for volume in volumes if (volume.get("status") or {}).get(METADATA) is not None
                }
            return self._in_use

    async def _report(self) -> Obj:
        """Update `volumesInUse` if it differs, and return the current Node."""
        in_use = await self._load()
        async with self._writing:
            known = self._current()
            if known is None:
                raise VolumeDriverError("the node is not registered yet")
            name = known["metadata"]["name"]
            node: Obj = await self._client.get(NODES, name)
            wanted = sorted(in_use)
            if wanted == sorted((node.get("status") or {}).get("volumesInUse") or ()):
                return node
            written: Obj = await self._client.patch(
                NODES, name, {"status": {"volumesInUse": wanted}}, subresource="status"
            )
            return written
