"""Queries drivers for the usage of their volumes."""

from typing import Any

from windlass import Clock
from windlass.logs import get_logger
from windlass.plugin.interfaces.volume import VolumeUsage
from windlass_storage.csi.endpoint import CallError, Capability, Endpoint

PERIOD_SECONDS = 60.0
"""The kubelet's period. The agent samples more often, and a driver's call may be a request to its storage service."""
BYTES = 1
INODES = 2
log = get_logger(__name__)


class VolumeStatistics:
    """The last known usage of each published volume."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._measured: dict[str, tuple[float, VolumeUsage]] = {}

    async def usage(self, endpoint: Endpoint, handle: str, path: str) -> VolumeUsage:
        """Return a volume's usage, which is unknown if the driver does not report it."""
        now = self._clock.monotonic()
        due_at, usage = self._measured.get(path, (now, VolumeUsage()))
        if now < due_at:
            return usage
        self._measured[path] = (now + PERIOD_SECONDS, usage)
        try:
            usage = await _measure(endpoint, handle, path)
        except CallError as error:
            log.warning("csi_volume_not_measured", path=path, error=str(error))
        if path in self._measured:  # it may have been unpublished meanwhile
            self._measured[path] = (now + PERIOD_SECONDS, usage)
        return usage

    def forget(self, path: str) -> None:
        """Drop a volume's usage."""
        self._measured.pop(path, None)


async def _measure(endpoint: Endpoint, handle: str, path: str) -> VolumeUsage:
    if not await endpoint.supports(Capability.GET_VOLUME_STATS):
        return VolumeUsage()
    response = await endpoint.call("NodeGetVolumeStats", volume_id=handle, volume_path=path)
    found: dict[str, Any] = {}
    for usage in response.usage:
        if usage.unit == BYTES:
            found |= {"used_bytes": usage.used, "capacity_bytes": usage.total, "available_bytes": usage.available}
        elif usage.unit == INODES:
            found |= {"used_inodes": usage.used, "capacity_inodes": usage.total}
    return VolumeUsage(**found)
