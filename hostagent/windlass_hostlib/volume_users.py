"""An optional ability with which a provisioner copies a volume as it is at one moment, although pods write to it."""

import asyncio
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import Protocol, runtime_checkable

from windlass import Obj


class VolumeUsers(Protocol):
    """The pods of this node that use PersistentVolumes. The agent implements it."""

    def watch_starts(self, persistent_volume: Obj) -> AbstractContextManager[asyncio.Event]:
        """Provide an event that is set when a pod begins to use the volume during the block."""
        ...

    async def needs_pause(self, persistent_volume: Obj) -> bool:
        """Return whether a pod uses the volume. Raises VolumeDriverError if so, and a recent pause was too short."""
        ...

    def pause(self, persistent_volume: Obj) -> AbstractAsyncContextManager[None]:
        """Pause the containers that can write to the volume. Raises WindlassError unless that lasts for the block."""
        ...


@runtime_checkable
class UserPausing(Protocol):
    """For a provisioner that copies volumes file by file."""

    def set_users(self, users: VolumeUsers) -> None:
        """Note how to reach the volumes' pods. The agent calls it before any snapshot or clone."""
        ...
