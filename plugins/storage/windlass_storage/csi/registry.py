"""Records the drivers that the plugin watcher finds on this node."""

import asyncio
import re
from collections.abc import Sequence

from windlass import ApiError, NotFoundError, VolumeDriverError
from windlass.aio import wait_event
from windlass.apis.resources import CSIDRIVERS
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.volume import BrokerAccess, RegisteredDriver
from windlass_hostlib.kubelet.directory import KubeletDirectory
from windlass_hostlib.kubelet.watcher import UNSERVED, Plugin, watcher_of
from windlass_storage.csi.endpoint import Endpoint

TYPE = "CSIPlugin"
DRIVER_NAME = re.compile(r"[a-zA-Z0-9]([-.a-zA-Z0-9]{0,61}[a-zA-Z0-9])?")
VERSION_1 = re.compile(r"v?1\.\d+")
MIN_PERIOD_SECONDS = 10.0
RECHECK_SECONDS = 60.0
"""How often a CSIDriver without an update period is read, because it may get one."""
log = get_logger(__name__)


class DriverRegistry:
    """The drivers that are registered on this node."""

    def __init__(self, directory: KubeletDirectory, access: BrokerAccess) -> None:
        self._directory = directory
        self._access = access
        self._watcher = watcher_of(directory)
        self._arrived = asyncio.Event()
        self._limits: dict[str, int] = {}
        self._usable: set[Plugin] = set()
        self._recorded: set[str] = {""}
        """The drivers that the API may list. The empty name stands for those of the previous agent."""

    async def run(self) -> None:
        """Register and unregister drivers until cancelled."""
        await self._watcher.serve(TYPE, self, self._access.clock)

    async def follow_limits(self) -> None:
        """Update each driver's volume limit as often as its CSIDriver requests, until cancelled."""
        clock = self._access.clock
        due: dict[str, float] = {}
        while True:
            self._arrived.clear()
            now = clock.monotonic()
            due = {plugin.name: due.get(plugin.name, now + MIN_PERIOD_SECONDS) for plugin in self._usable}
            for name in [name for name, at in due.items() if at <= now]:
                period = await self.update_limit(name)
                due[name] = clock.monotonic() + (period or RECHECK_SECONDS)
            seconds = max(0.0, min(due.values()) - clock.monotonic()) if due else None
            await wait_event(self._arrived, clock, seconds)

    async def update_limit(self, name: str) -> float:
        """Record a driver's current limit if its CSIDriver has an update period. Return that period, or 0."""
        try:
            described = await self._access.client.get(CSIDRIVERS, name)
            period: float = described["spec"].get("nodeAllocatableUpdatePeriodSeconds") or 0
            endpoint = self._find(name)
            if period and endpoint is not None:
                driver = await _describe(name, endpoint)
                if driver.max_volumes != self._limits.get(name):
                    await self._record(driver)
        except NotFoundError:
            return 0
        except (ApiError, OSError, VolumeDriverError) as error:
            log.warning("csi_limit_not_updated", driver=name, error=str(error))
            return 0
        return period

    def scan(self) -> None:
        """List the directory at once."""
        self._watcher.scan()

    async def find(self, name: str) -> Endpoint | None:
        """Return a driver's endpoint; the newest, during an upgrade.

        A new agent first waits for the running drivers.
        """
        if self._find(name) is None:
            await self._watcher.wait_started(self._access.clock)
        return self._find(name)

    def _find(self, name: str) -> Endpoint | None:
        return next((Endpoint(plugin.endpoint) for plugin in self._watcher.plugins(TYPE) if plugin.name == name), None)

    def degradations(self) -> Sequence[Degradation]:
        """Return the registrations that have failed."""
        problems = self._watcher.problems(TYPE) + self._watcher.problems(UNSERVED)
        return [Degradation(DegradedCondition.STORAGE, "CsiDriverNotRegistered", problem) for problem in problems]

    async def register(self, plugin: Plugin) -> None:
        """Record a driver in the API."""
        if not DRIVER_NAME.fullmatch(plugin.name):
            raise VolumeDriverError(f"{plugin.name!r} is not a valid name for a CSI driver")
        if not any(map(VERSION_1.match, plugin.versions)):
            raise VolumeDriverError(f"it supports the CSI versions {list(plugin.versions)}, and 1.x is required")
        await asyncio.to_thread(self._directory.claim)  # a driver that does not run in a pod has not caused that yet
        await self._record(await _describe(plugin.name, Endpoint(plugin.endpoint)))

    async def _record(self, driver: RegisteredDriver) -> None:
        self._recorded.add(driver.name)
        await self._access.register(driver)
        self._limits[driver.name] = driver.max_volumes

    async def on_scan(self) -> None:
        """Retry the volumes of new drivers, and remove lost drivers from the API."""
        usable = set(self._watcher.plugins(TYPE))
        if usable - self._usable:
            self._access.retry_volumes()
            self._arrived.set()
        self._usable = usable
        names = {plugin.name for plugin in self._watcher.plugins(TYPE, with_incomplete=True) if plugin.name}
        lost = self._recorded - names
        if not (lost and self._watcher.is_settled):
            return
        self._recorded = (self._recorded - lost) | names
        try:
            await self._access.unregister_except(names)
        except (ApiError, OSError) as error:
            self._recorded |= lost
            log.warning("csi_driver_not_unregistered", error=str(error))


async def _describe(name: str, endpoint: Endpoint) -> RegisteredDriver:
    node = await endpoint.call("NodeGetInfo")
    return RegisteredDriver(name, node.node_id, dict(node.accessible_topology.segments), node.max_volumes_per_node)
