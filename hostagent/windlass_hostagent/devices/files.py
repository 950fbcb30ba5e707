"""The built-in device driver: files below /dev, as `[plugins.config.windlass-hostagent.devices]` lists them."""

import asyncio
import glob
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass.logs import get_logger
from windlass.plugin.interfaces.devices import DeviceAllocation, DeviceInfo
from windlass.plugin.interfaces.runtime import Device

SHARED = "shared"
"""The id of the single device of a resource that has only `paths`."""
log = get_logger(__name__)


class DeviceFiles:
    """A device exists once all its files have been seen, and is unhealthy while one of them is missing."""

    def __init__(self, offers: Mapping[str, Mapping[str, Any]]) -> None:
        self._offers = offers
        self._seen: dict[str, set[str]] = {resource: set() for resource in offers}
        self._logged: set[tuple[str, str]] = set()

    async def list_devices(self) -> Mapping[str, Sequence[DeviceInfo]]:
        """Return the devices of each configured resource."""
        return await asyncio.to_thread(lambda: {resource: self._list(resource) for resource in self._offers})

    def _list(self, resource: str) -> list[DeviceInfo]:
        offer = self._offers[resource]
        seen = self._seen[resource]
        found = []
        matches = {path for pattern in offer.get("each", ()) for path in glob.glob(pattern)}  # noqa: PTH207 - absolute
        for device_id in sorted(seen | matches if "each" in offer else {SHARED}):
            missing = [path for path in self._paths(resource, [device_id]) if not _is_device(Path(path))]
            if not missing:
                seen.add(device_id)
            elif device_id not in seen and (resource, device_id) not in self._logged:
                self._logged.add((resource, device_id))
                log.warning("device_missing", resource=resource, paths=missing)
            if device_id in seen:
                message = f"{missing[0]} is missing" if missing else ""
                found.append(DeviceInfo(device_id, not missing, message, offer.get("count", 1)))
        return found

    def _paths(self, resource: str, device_ids: Sequence[str]) -> list[str]:
        return [
            *(device_id for device_id in device_ids if device_id != SHARED),
            *self._offers[resource].get("paths", ()),
        ]

    async def allocate(self, resource: str, device_ids: Sequence[str]) -> DeviceAllocation:
        """Return the devices' own files and the resource's shared ones."""
        return DeviceAllocation([Device(path, path) for path in self._paths(resource, device_ids)])


def _is_device(path: Path) -> bool:
    return path.is_char_device() or path.is_block_device()
