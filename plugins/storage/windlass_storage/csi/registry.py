"""Finds the drivers on this node through the sockets of their registrars, with the kubelet's registration protocol."""

import asyncio
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from windlass import ApiError, VolumeDriverError
from windlass.aio import wait_event
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.volume import BrokerAccess, RegisteredDriver
from windlass.plugin.kubelet.directory import REGISTRY, KubeletDirectory, Socket
from windlass_storage.csi.endpoint import UNREACHABLE, CallError, Endpoint

SCAN_SECONDS, IDLE_SECONDS = 0.5, 5.0
"""How often the directory is listed, and how often it is looked for while it does not exist."""
HANDSHAKE_SECONDS = 10.0
FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS = 0.5, 120.0
DRIVER_NAME = re.compile(r"[a-zA-Z0-9]([-.a-zA-Z0-9]{0,61}[a-zA-Z0-9])?")
VERSION_1 = re.compile(r"v?1\.\d+")
log = get_logger(__name__)


@dataclass(slots=True)
class _Registration:
    """What is known about one socket. It has a `name` from the handshake on, and an `endpoint` once that has succeeded."""

    task: asyncio.Task[None] | None = None
    name: str = ""
    endpoint: Endpoint | None = None
    is_tried: bool = False
    problem: str = ""


class DriverRegistry:
    """The drivers that are registered on this node."""

    def __init__(self, directory: KubeletDirectory, access: BrokerAccess) -> None:
        self._directory, self._access = directory, access
        self._sockets: dict[Socket, _Registration] = {}
        self._wake, self._started = asyncio.Event(), asyncio.Event()
        self._may_have_lost = True
        """Whether the API may list a driver that is gone. At first, that may be one of the previous agent."""

    async def run(self) -> None:
        """Register and unregister drivers until cancelled."""
        async with asyncio.TaskGroup() as group:
            while True:
                self._wake.clear()
                exists = (self._directory.root / REGISTRY).exists()
                self._follow(await asyncio.to_thread(self._directory.sockets) if exists else set(), group)
                if all(entry.is_tried for entry in self._sockets.values()):
                    self._started.set()
                    await self._unregister_lost()
                await wait_event(self._wake, self._access.clock, SCAN_SECONDS if exists else IDLE_SECONDS)

    def scan(self) -> None:
        """List the directory at once."""
        self._wake.set()

    async def find(self, name: str) -> Endpoint | None:
        """Return a driver's endpoint; the newest, during an upgrade. A new agent first waits for the running drivers."""
        if self._find(name) is None:
            await wait_event(self._started, self._access.clock, HANDSHAKE_SECONDS)
        return self._find(name)

    def _find(self, name: str) -> Endpoint | None:
        found = [(socket.created_ns, entry.endpoint) for socket, entry in self._sockets.items() if entry.name == name]
        return max((candidate for candidate in found if candidate[1]), key=lambda one: one[0], default=(0, None))[1]

    def degradations(self) -> Sequence[Degradation]:
        """Return the registrations that have failed."""
        return [
            Degradation(DegradedCondition.STORAGE, "CsiDriverNotRegistered", entry.problem)
            for entry in self._sockets.values()
            if entry.problem
        ]

    def _follow(self, found: set[Socket], group: asyncio.TaskGroup) -> None:
        for socket in self._sockets.keys() - found:
            lost = self._sockets.pop(socket)
            assert lost.task is not None
            lost.task.cancel()
            self._may_have_lost = True
        for socket in found - self._sockets.keys():
            new = self._sockets[socket] = _Registration()
            new.task = group.create_task(self._register(Endpoint(socket.path), new))

    async def _unregister_lost(self) -> None:
        if not self._may_have_lost:
            return
        self._may_have_lost = False
        try:
            await self._access.unregister_except({entry.name for entry in self._sockets.values()})
        except (ApiError, OSError) as error:
            self._may_have_lost = True
            log.warning("csi_driver_not_unregistered", error=str(error))

    async def _register(self, registrar: Endpoint, entry: _Registration) -> None:
        """Repeat the handshake until it succeeds."""
        delay = FIRST_RETRY_SECONDS
        while entry.endpoint is None:
            try:
                await self._shake_hands(registrar, entry)
            except (VolumeDriverError, ApiError, OSError) as error:
                # A socket without a listener is what a killed registrar leaves behind.
                is_stale = isinstance(error, CallError) and error.code == UNREACHABLE
                (log.debug if is_stale else log.warning)("csi_not_registered", socket=registrar.path, error=str(error))
            entry.is_tried = True
            self.scan()
            if entry.endpoint is None:
                await self._access.clock.sleep(delay)
                delay = min(delay * 2, MAX_RETRY_SECONDS)
        log.info("csi_driver_registered", driver=entry.name, endpoint=entry.endpoint.path)
        self._access.retry_volumes()

    async def _shake_hands(self, registrar: Endpoint, entry: _Registration) -> None:
        """Register a socket's driver and report the result to its registrar. An outage of the API is not reported."""
        info = await registrar.call("GetInfo", seconds=HANDSHAKE_SECONDS)
        endpoint = Endpoint(info.endpoint or registrar.path)
        try:
            _check_plugin(info)
            entry.name = info.name
            await self._record(info.name, endpoint)
        except VolumeDriverError as error:
            entry.name, entry.problem = "", f"The plugin at {registrar.path} cannot be used: {error}."
            self._may_have_lost = True
            with suppress(CallError):  # node-driver-registrar exits without a response
                await registrar.call("NotifyRegistrationStatus", seconds=HANDSHAKE_SECONDS, error=str(error))
            raise
        await registrar.call("NotifyRegistrationStatus", seconds=HANDSHAKE_SECONDS, plugin_registered=True)
        entry.endpoint, entry.problem = endpoint, ""

    async def _record(self, name: str, endpoint: Endpoint) -> None:
        await asyncio.to_thread(self._directory.claim)  # a driver that does not run in a pod has not caused that yet
        node = await endpoint.call("NodeGetInfo")
        topology = dict(node.accessible_topology.segments)
        await self._access.register(RegisteredDriver(name, node.node_id, topology, node.max_volumes_per_node))


def _check_plugin(info: Any) -> None:
    if info.type != "CSIPlugin":
        raise VolumeDriverError(f"its type is {info.type!r}, and only CSIPlugin is supported")
    if not DRIVER_NAME.fullmatch(info.name):
        raise VolumeDriverError(f"{info.name!r} is not a valid name for a CSI driver")
    if not any(map(VERSION_1.match, info.supported_versions)):
        raise VolumeDriverError(f"it supports the CSI versions {list(info.supported_versions)}, and 1.x is required")
