"""The DRA drivers that are registered on this node, and the calls to them."""

import asyncio
import re
from collections.abc import Sequence
from typing import Any

from windlass import Clock, RuntimeDriverError
from windlass_devices.kubelet.dra.records import Record
from windlass_hostlib.kubelet import (
    PLUGINS,
    POD_RESOURCES,
    REGISTRY,
    UNREACHABLE,
    KubeletDirectory,
    Plugin,
    RpcError,
    call,
    watcher_of,
)

TYPE = "DRAPlugin"
VERSIONS = ("v1.DRAPlugin", "v1beta1.DRAPlugin")
"""The services, best first."""
CALL_SECONDS = 45.0
"""The kubelet's timeout. Drivers receive it as the call's deadline."""
DRIVER_NAME = re.compile(r"[a-zA-Z0-9]([-.a-zA-Z0-9]{0,61}[a-zA-Z0-9])?")


class DriverRegistry:
    """The plugin watcher's handler for DRA drivers. `has_drivers` is set while there is one."""

    def __init__(self, directory: KubeletDirectory) -> None:
        self._directory = directory
        self.watcher = watcher_of(directory)
        self.has_drivers = asyncio.Event()

    def plugins(self) -> Sequence[Plugin]:
        """Return the registered drivers, the newest first."""
        return self.watcher.plugins(TYPE)

    async def register(self, plugin: Plugin) -> None:
        """Check a driver."""
        if not DRIVER_NAME.fullmatch(plugin.name):
            raise RuntimeDriverError(f"{plugin.name!r} is not a valid name for a DRA driver")
        if set(VERSIONS).isdisjoint(plugin.versions):
            raise RuntimeDriverError(f"it supports {list(plugin.versions)}, and one of {list(VERSIONS)} is required")
        await asyncio.to_thread(self._directory.claim, (REGISTRY, PLUGINS, POD_RESOURCES))

    async def on_scan(self) -> None:
        """Update `has_drivers`."""
        if self.plugins():
            self.has_drivers.set()
        else:
            self.has_drivers.clear()

    async def find(self, driver: str, clock: Clock) -> Sequence[Plugin]:
        """Return the instances of a driver. A new agent first waits for the running ones. Raises RuntimeDriverError."""
        if all(plugin.name != driver for plugin in self.plugins()):
            await self.watcher.wait_started(clock)
        found = [plugin for plugin in self.plugins() if plugin.name == driver]
        if found:
            return found
        problem = await asyncio.to_thread(self._directory.problem)
        raise RuntimeDriverError(f"DRA driver {driver} is not registered; {problem or 'check its pod on this node'}")

    async def call(self, driver: str, method: str, records: Sequence[Record], clock: Clock) -> Any:
        """Call a method for some claims, and return the results by uid. Raises RuntimeDriverError."""
        from windlass_devices.kubelet.dra.messages import methods_of  # noqa: PLC0415 - protobuf only with a driver

        claims = [{"namespace": record.namespace, "uid": record.uid, "name": record.name} for record in records]
        instances = list(await self.find(driver, clock))
        while True:
            plugin = instances.pop(0)
            methods = methods_of(next(version for version in VERSIONS if version in plugin.versions))
            try:
                return (await call(plugin.endpoint, methods, method, CALL_SECONDS, claims=claims)).claims
            except RpcError as error:
                # During a rolling update, an older instance still runs if the new one has crashed.
                if error.code != UNREACHABLE or not instances:
                    raise RuntimeDriverError(f"DRA driver {driver}: {error}") from error
