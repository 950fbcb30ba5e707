"""Gives a remote ReadWriteOnce volume to one node at a time.

The grant is an annotation of the PersistentVolume. A node takes it with a conditional write before it stages the
volume, and empties it after it has unstaged the volume. No timeout ends a grant, and neither does the deletion of a
pod, because an unreachable node may still be writing. Another node may take it only from a Node that is deleted or out
of service. NodeRestriction enforces the same rules.

The file `grants/PV` records that this node's mount was made under a grant. If the API disagrees, the grant is lost, and
that mount is never used again. A mount without the file was made without a grant, and is never interrupted.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

from windlass import ConflictError, ForbiddenError, NotFoundError, Obj, VolumeDriverError
from windlass.apimachinery.meta import annotations_of, is_ready
from windlass.apis.resources import NODES, PERSISTENTVOLUMES
from windlass.plugin.hostfs.files import write_atomically
from windlass_kinds.core.v1.volumes.annotations import GRANTED_TO
from windlass_kinds.rules.remote_volumes import holder_of, may_write

GRANTS = "grants"


class NotGrantedError(VolumeDriverError):
    """Another node has a ReadWriteOnce volume."""

    def __init__(self, volume_name: str, why: str) -> None:
        super().__init__(f'Multi-Attach error for volume "{volume_name}": {why}')


async def find_writer(client: Any, volume: Obj) -> Obj | None:
    """Return the Node that has a volume's grant, unless it is deleted or out of service. Raises ApiError."""
    if not holder_of(volume):
        return None
    try:
        node: Obj = await client.get(NODES, holder_of(volume))
    except NotFoundError:
        return None
    return node if may_write(node) else None


def describe_writer(node: Obj) -> str:
    """Return why a node keeps others from a volume. Pure."""
    name = node["metadata"]["name"]
    if is_ready(node):
        return f"node {name} has not released it, and its access mode allows one node at a time"
    return f"node {name} is not ready, but may still be writing. Once it is powered off, run `windlass fence {name}`"


class NodeGrants:
    """The node's grants, by the name of the PersistentVolume. The coroutines raise ApiError and OSError."""

    def __init__(self, client: Any, data_dir: Path, current: Callable[[], Obj | None]) -> None:
        self._client = client
        self._folder = data_dir / GRANTS
        self._current = current
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self.recorded = {path.name for path in self._folder.glob("[!.]*")}
        self.in_use = asyncio.Event()
        """Set once this node has requested a grant, also under an earlier agent."""
        if self._folder.exists():
            self.in_use.set()

    @property
    def selector(self) -> str:
        """The field selector for the volumes that are granted to this node."""
        return f"{GRANTED_TO}={self._node_name()}"

    async def take(self, name: str) -> None:
        """Take a grant. Raises NotGrantedError."""
        self.in_use.set()
        async with self._lock(name):
            await self._take(await self._client.get(PERSISTENTVOLUMES, name))
            await asyncio.to_thread(write_atomically, self._folder / name, "", sync=True)
            self.recorded.add(name)

    async def is_lost(self, name: str) -> bool:
        """Return whether another node may have used a volume since this one took it. No cache is trusted."""
        async with self._lock(name):
            if name not in self.recorded or await self._granted(name):
                return False
            return not await self._recover(name)

    async def forget(self, name: str) -> None:
        """Record that a volume is no longer mounted."""
        async with self._lock(name):
            await asyncio.to_thread((self._folder / name).unlink, missing_ok=True)
            self.recorded.discard(name)

    async def release(self, name: str) -> None:
        """Give up the grant of a volume that is not mounted, if this node has it."""
        await self.forget(name)
        for volume in await self._granted(name):
            await self._write(volume, "")

    async def _take(self, volume: Obj) -> None:
        name = volume["metadata"]["name"]
        if holder_of(volume) == self._node_name():
            return
        writer = await find_writer(self._client, volume)
        if writer is not None:
            raise NotGrantedError(name, describe_writer(writer))
        try:
            await self._write(volume, self._node_name())
        except ConflictError:
            await self._take(await self._client.get(PERSISTENTVOLUMES, name))
        except ForbiddenError as error:
            raise NotGrantedError(name, str(error)) from error

    async def _recover(self, name: str) -> bool:
        """Take a grant again that a restore or an edit has removed. Another node would have left the annotation."""
        try:
            volume = await self._client.get(PERSISTENTVOLUMES, name)
        except ForbiddenError, NotFoundError:  # the node's pods or the volume were deleted
            return False
        if GRANTED_TO in annotations_of(volume):
            return holder_of(volume) == self._node_name()
        await self._write(volume, self._node_name())
        return True

    async def _granted(self, name: str) -> list[Obj]:
        """Return a volume if it is granted to this node. Unlike a `get`, this is allowed after its pods are deleted."""
        found = await self._client.list(PERSISTENTVOLUMES, field_selector=f"{self.selector},metadata.name={name}")
        return list(found["items"])

    async def _write(self, volume: Obj, holder: str) -> None:
        metadata = {"resourceVersion": volume["metadata"]["resourceVersion"], "annotations": {GRANTED_TO: holder}}
        await self._client.patch(PERSISTENTVOLUMES, volume["metadata"]["name"], {"metadata": metadata})

    def _lock(self, name: str) -> asyncio.Lock:
        return self._locks.setdefault(name, asyncio.Lock())

    def _node_name(self) -> str:
        node = self._current()
        if node is None:
            raise VolumeDriverError("the node is not registered yet")
        return str(node["metadata"]["name"])
