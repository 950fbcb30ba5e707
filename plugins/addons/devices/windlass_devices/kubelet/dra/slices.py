"""Deletes the ResourceSlices of a driver that has disappeared from this node, so that its devices are not allocated.

A kubelet also deletes all of the node's slices when it starts. Here the drivers' names are stored instead, so a restart
of the agent does not disturb the scheduler, and a node without drivers sends no request.
"""

import asyncio
import json
import socket
from contextlib import suppress
from pathlib import Path

from windlass import ApiError
from windlass.apis.resources import RESOURCESLICES
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import read_or_empty, short_path, write_atomically
from windlass.plugin.interfaces.devices import DeviceAccess
from windlass_devices.kubelet.dra.registry import DriverRegistry

WIPE_SECONDS = 30.0
"""The kubelet's time for a driver to come back."""
CHECK_SECONDS = 5.0
log = get_logger(__name__)


class SliceWiper:
    """Tracks since when each driver that may have slices is missing; None while it runs."""

    def __init__(self, registry: DriverRegistry, node_name: str, path: Path) -> None:
        self._registry = registry
        self._node_name = node_name
        self._path = path
        self._missing_since: dict[str, float | None] = {}
        with suppress(ValueError, TypeError):
            self._missing_since = dict.fromkeys(json.loads(read_or_empty(path)))
        self._stored = set(self._missing_since)

    async def run(self, access: DeviceAccess) -> None:
        """Check the drivers until cancelled."""
        while True:
            if not self._missing_since:
                await self._registry.has_drivers.wait()
            try:
                await self._check(access)
            except (ApiError, OSError) as error:
                log.warning("resource_slices_not_deleted", error=str(error))
            await access.clock.sleep(CHECK_SECONDS)

    async def _check(self, access: DeviceAccess) -> None:
        plugins = self._registry.plugins()
        running = {plugin.name for plugin in plugins if await asyncio.to_thread(_is_listening, plugin.endpoint)}
        self._missing_since |= dict.fromkeys(running)
        now = access.clock.monotonic()
        for driver in self._missing_since.keys() - running:
            since = self._missing_since[driver]
            if since is None:
                self._missing_since[driver] = now
            elif now - since >= WIPE_SECONDS:
                selector = f"spec.nodeName={self._node_name},spec.driver={driver}"
                await access.client.delete_collection(RESOURCESLICES, field_selector=selector)
                del self._missing_since[driver]
                log.info("resource_slices_deleted", driver=driver)
        if self._missing_since.keys() != self._stored:
            write_atomically(self._path, json.dumps(sorted(self._missing_since)))
            self._stored = set(self._missing_since)


def _is_listening(path: str) -> bool:
    """Return whether a driver runs. One that was killed leaves its sockets behind."""
    try:
        with socket.socket(socket.AF_UNIX) as probe, short_path(Path(path)) as address:
            probe.settimeout(CHECK_SECONDS)
            probe.connect(address)
    except OSError, ValueError:
        return False
    return True
