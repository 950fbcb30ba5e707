"""Writes a slice plan, and remembers what the cache has to show before the next one is made."""

from windlass import Clock
from windlass.apis.resources import ENDPOINTSLICES
from windlass.client import Client, Informer
from windlass_controllers.endpointslice.plan import SlicePlan
from windlass_controllers.expectations import Expectations
from windlass_controllers.keyed import delete_existing, update_existing


class SliceWriter:
    """The writes of one controller, by key."""

    def __init__(self, client: Client, slices: Informer, clock: Clock) -> None:
        self._client = client
        self.expected = Expectations(slices, clock)

    async def write(self, key: str, namespace: str, plan: SlicePlan) -> None:
        """Carry a plan out. Raises ApiError; a slice that is gone meanwhile brings the key back by its event."""
        for made in plan.create:
            self.expected.wrote(key, await self._client.create(ENDPOINTSLICES, made, namespace))
        for changed in plan.update:
            self.expected.wrote(key, await update_existing(self._client, ENDPOINTSLICES, changed))
        for gone in plan.delete:
            if await delete_existing(self._client, ENDPOINTSLICES, gone):
                self.expected.deleted(key, gone)
