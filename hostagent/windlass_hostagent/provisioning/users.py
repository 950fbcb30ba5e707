"""The agent's `VolumeUsers`."""

import asyncio
import math
from collections.abc import AsyncIterator
from contextlib import AbstractContextManager, asynccontextmanager

from windlass import Obj, RuntimeDriverError, VolumeDriverError
from windlass.plugin.node_workers import WorkerNode
from windlass_hostagent.pods.volumes.uses import VolumeUses
from windlass_kinds.rules.volume_matching import claim_ref

MAX_PAUSE_SECONDS = 30.0
LONG_PAUSE_SECONDS = 10.0
SPARED_SECONDS = 3600.0
"""How long pods are not paused after a long pause has failed. Each retry of the copy would stall them again."""


class PodUsers:
    """`adopted` is set once the agent knows the containers that an earlier one has left."""

    def __init__(self, node: WorkerNode, uses: VolumeUses, adopted: asyncio.Event) -> None:
        self._node = node
        self._uses = uses
        self._adopted = adopted
        self._spared_until: dict[str, float] = {}

    def watch_starts(self, persistent_volume: Obj) -> AbstractContextManager[asyncio.Event]:
        """Provide an event that is set when a pod begins to use the volume during the block."""
        return self._uses.watch_starts(persistent_volume["metadata"]["name"])

    async def needs_pause(self, persistent_volume: Obj) -> bool:
        """Return whether a pod uses the volume. Raises VolumeDriverError if so, and a recent pause was too short."""
        name = persistent_volume["metadata"]["name"]
        if await asyncio.to_thread(self._uses.staging_of, name) is None:
            return False
        now = self._node.clock.monotonic()
        self._spared_until = {volume: until for volume, until in self._spared_until.items() if until > now}
        if name in self._spared_until:
            raise VolumeDriverError("the volume could not be copied within one pause of its pods")
        return True

    @asynccontextmanager
    async def pause(self, persistent_volume: Obj) -> AsyncIterator[None]:
        """Pause the containers that can write to the volume. Raises WindlassError unless that lasts for the block."""
        await self._adopted.wait()
        claim = claim_ref(persistent_volume)
        clock = self._node.clock
        paused_at = math.inf
        try:
            async with self._node.pause(claim["namespace"], claim["name"], max_seconds=MAX_PAUSE_SECONDS):
                paused_at = clock.monotonic()
                yield
        except RuntimeDriverError:
            if clock.monotonic() - paused_at >= LONG_PAUSE_SECONDS:
                self._spared_until[persistent_volume["metadata"]["name"]] = clock.monotonic() + SPARED_SECONDS
            raise
