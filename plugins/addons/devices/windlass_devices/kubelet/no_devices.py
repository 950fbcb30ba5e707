"""The mandatory methods of a device driver, for a broker that offers no extended resource."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.devices import DeviceAllocation, DeviceInfo


class NoDevices:
    """A `DeviceDriver` without devices, which the agent does not poll."""

    async def list_devices(self) -> Mapping[str, Sequence[DeviceInfo]]:
        """Return no resource."""
        return {}

    async def watch_devices(self) -> AsyncIterator[None]:
        """Never yield."""
        while await asyncio.Event().wait():
            yield

    async def allocate(self, resource: str, device_ids: Sequence[str]) -> DeviceAllocation:
        """Raise RuntimeDriverError."""
        raise RuntimeDriverError(f"{resource} has no devices {list(device_ids)}")
