"""Follows the health that DRA drivers report for their devices. The service is optional for a driver."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from windlass import Clock
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass_devices.kubelet.dra.registry import DriverRegistry
from windlass_hostlib.kubelet import Plugin, RpcError, follow

SYNC_SECONDS = 5.0
DEFAULT_TIMEOUT_SECONDS = 30
"""For how long the kubelet trusts a report that has no timeout of its own."""
STATES = {1: "Healthy", 2: "Unhealthy"}
log = get_logger(__name__)

DeviceKey = tuple[str, str, str]
"""Driver, pool and name."""


class Health(NamedTuple):
    """A device's health, as a pod's status shows it."""

    state: str = "Unknown"
    message: str = ""


class HealthMonitor:
    """Calls `on_change` when the result of `of` has changed for a device."""

    def __init__(self, registry: DriverRegistry, on_change: Callable[[], None]) -> None:
        self._registry = registry
        self._on_change = on_change
        self._health: dict[DeviceKey, Health] = {}
        self._expires_at: dict[DeviceKey, float] = {}

    def of(self, driver: str, pool: str, name: str) -> Health:
        """Return a device's health, which is unknown without a recent report."""
        return self._health.get((driver, pool, name), Health())

    async def run(self, clock: Clock) -> None:
        """Keep a stream open to each registered driver, until cancelled."""
        streams: dict[object, asyncio.Task[None]] = {}
        async with asyncio.TaskGroup() as group:
            while True:
                if not streams and not self._health:
                    await self._registry.has_drivers.wait()
                plugins: dict[object, Plugin] = {plugin.socket: plugin for plugin in self._registry.plugins()}
                for socket in streams.keys() - plugins.keys():
                    streams.pop(socket).cancel()
                for socket in plugins.keys() - streams.keys():
                    streams[socket] = group.create_task(self._follow(plugins[socket], clock))
                self._forget([key for key, time in self._expires_at.items() if time <= clock.monotonic()])
                await housekeeping(clock).sleep(SYNC_SECONDS)

    async def _follow(self, plugin: Plugin, clock: Clock) -> None:
        from windlass_devices.kubelet.dra.messages import HEALTH_METHODS  # noqa: PLC0415 - protobuf only with a driver

        while True:
            try:
                await follow(
                    plugin.endpoint, HEALTH_METHODS, "NodeWatchResources", partial(self._record, plugin, clock)
                )
            except (RpcError, TimeoutError) as error:
                if isinstance(error, RpcError) and error.code == "Unimplemented":
                    return
                log.debug("device_health_not_followed", driver=plugin.name, error=str(error))
            await housekeeping(clock).sleep(SYNC_SECONDS)

    def _record(self, plugin: Plugin, clock: Clock, response: Any) -> None:
        before = dict(self._health)
        for report in response.devices:
            key = (plugin.name, report.device.pool_name, report.device.device_name)
            timeout_seconds = max(report.health_check_timeout_seconds, 0) or DEFAULT_TIMEOUT_SECONDS
            self._health[key] = Health(STATES.get(report.health, "Unknown"), report.message)
            self._expires_at[key] = clock.monotonic() + timeout_seconds
        if self._health != before:
            self._on_change()

    def _forget(self, keys: list[DeviceKey]) -> None:
        for key in keys:
            del self._health[key]
            del self._expires_at[key]
        if keys:
            self._on_change()
