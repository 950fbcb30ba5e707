"""Writes a slice plan, and records what the cache must show before the next plan."""

from windlass import Clock
from windlass.apis.resources import ENDPOINTSLICES
from windlass.client import Client, Informer
from windlass.controllers.keyed import delete_existing, update_existing
from windlass_controllers.endpointslice.plan import SlicePlan
from windlass_controllers.expectations import Expectations


class SliceWriter:
    """The writes of one controller, by key."""

    def __init__(self, client: Client, slices: Informer, clock: Clock) -> None:
        self._client = client
        self.expected = Expectations(slices, clock)

    async def write(self, key: str, namespace: str, plan: SlicePlan) -> None:
        """Apply a plan. Raises ApiError. A slice that was deleted meanwhile enqueues the key by its event.

        The plan is emptied step by step: freeing the endpoints of a large Service at once would block the event loop.
        """
        while plan.create:
            self.expected.wrote(key, await self._client.create(ENDPOINTSLICES, plan.create.pop(0), namespace))
        while plan.update:
            self.expected.wrote(key, await update_existing(self._client, ENDPOINTSLICES, plan.update.pop(0)))
        while plan.delete:
            obsolete = plan.delete.pop(0)
            if await delete_existing(self._client, ENDPOINTSLICES, obsolete):
                self.expected.deleted(key, obsolete)
