"""A driver for the simulated remote service whose nodes have a write cache. Use it in place of `remote_service`."""

import asyncio
from dataclasses import replace

from tests.support import remote_service
from windlass import DriverRegistration, VolumeDriverError, hookimpl
from windlass.plugin.interfaces.unsent_writes import UnsentWrites

UNSENT = {}
"""By node, the `UnsentWrites` of all its volumes."""


class Driver(remote_service.Driver):
    @property
    def unsent(self):
        return UNSENT.get(self.node, UnsentWrites())

    async def node_get_unsent_writes(self, _volume, _staging):
        if remote_service.FAULTS.get("unsent") == "hang":
            await asyncio.Event().wait()
        return self.unsent

    async def node_unstage_volume(self, volume, staging):
        await super().node_unstage_volume(volume, staging)
        if self.unsent.waiting:
            raise VolumeDriverError("files wait for upload")

    async def node_fence_volume(self, volume, staging):
        await super().node_fence_volume(volume, staging)
        set_aside = [*self.unsent.set_aside, *self.unsent.waiting]
        UNSENT[self.node] = replace(self.unsent, waiting=(), set_aside=set_aside, directory="/kept")


@hookimpl
def register_volume_drivers():
    return [DriverRegistration("simulated-service", Driver)]
