"""Stops a node's work on remote data before another node takes it over.

That happens when the node is no longer Ready, which takes 40 seconds if it is unreachable. So the node confirms that
the object is still its own before it calls a driver, and cancels the call if it cannot confirm that for a shorter time.
"""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from windlass import ApiError, Clock, ForbiddenError, NotFoundError, Obj
from windlass.aio import first
from windlass.apimachinery.meta import annotations_of
from windlass.apis.resources import PERSISTENTVOLUMES, VOLUMESNAPSHOTCONTENTS
from windlass.plugin.isolation.volume_errors import UnknownOutcomeError
from windlass_hostagent.driver_calls import PROVISION_SECONDS, call_driver
from windlass_hostagent.volume_calls import VolumeCalls
from windlass_kinds.core.v1.volumes.annotations import MADE_BY_NODE
from windlass_kinds.rules.remote_volumes import has_remote_data, is_snapshot_content

CONFIRM_SECONDS = 5.0
UNCONFIRMED_SECONDS = 20.0
RETRY_SECONDS = 1.0


class OwnedCalls:
    """Calls drivers for this node's PersistentVolumes and VolumeSnapshotContents."""

    def __init__(self, client: Any, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self.contexts = VolumeCalls(client)

    async def call[T](self, obj: Obj, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """Call a driver with an object's Secret. Raises VolumeDriverError and ApiError."""
        with await self.contexts.current(obj):
            return await self.while_owning(obj, work)

    async def while_owning[T](self, obj: Obj | None, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """Call a driver. Raises VolumeDriverError, and UnknownOutcomeError if the object may have another node."""
        if obj is None or not has_remote_data(obj):
            return await call_driver(work(), PROVISION_SECONDS)
        if await self._is_confirmed(obj):
            calling = asyncio.ensure_future(call_driver(work(), PROVISION_SECONDS))
            if 0 in await first(calling, self._until_lost(obj)):
                return calling.result()
        raise UnknownOutcomeError(f"another node may have taken over {obj['metadata']['name']}")

    async def _until_lost(self, obj: Obj) -> None:
        await self._clock.sleep(CONFIRM_SECONDS)
        while await self._is_confirmed(obj):
            await self._clock.sleep(CONFIRM_SECONDS)

    async def _is_confirmed(self, obj: Obj) -> bool:
        reading = asyncio.ensure_future(self._is_own(obj))
        return 0 in await first(reading, self._clock.sleep(UNCONFIRMED_SECONDS)) and reading.result()

    async def _is_own(self, obj: Obj) -> bool:
        resource = VOLUMESNAPSHOTCONTENTS if is_snapshot_content(obj) else PERSISTENTVOLUMES
        while True:
            try:
                current = await self._client.get(resource, obj["metadata"]["name"])
            except ForbiddenError, NotFoundError:
                return False
            except ApiError, OSError:
                await self._clock.sleep(RETRY_SECONDS)
            else:
                return annotations_of(current).get(MADE_BY_NODE) == annotations_of(obj).get(MADE_BY_NODE)
