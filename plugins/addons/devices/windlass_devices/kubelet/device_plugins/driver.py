"""The device driver that the agent sees: one broker for all device plugins of the node.

A plugin registers at `device-plugins/kubelet.sock`, or through the plugin watcher. It notices a new agent because
`kubelet.sock` is created again, or because its own socket is deleted, and then registers again.

The resources are stored, and offered for five minutes after their plugin or the agent has stopped. So a fallback driver
does not take over during a restart.
"""

import asyncio
import json
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from windlass import Clock, Obj, RuntimeDriverError, WindlassError
from windlass.logs import get_logger
from windlass.objects import is_extended
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.devices import DeviceAccess, DeviceAllocation, DeviceInfo
from windlass_devices.kubelet import nvidia
from windlass_devices.kubelet.device_plugins.connection import Connection, connect, methods
from windlass_hostlib.kubelet import (
    DEVICE_PLUGINS,
    POD_RESOURCES,
    KubeletDirectory,
    KubeletSocket,
    Plugin,
    RpcError,
    watcher_of,
)

TYPE = "DevicePlugin"
VERSION = "v1beta1"
GRACE_SECONDS = 300.0
"""The kubelet's time for a plugin to come back."""
MAX_RESOURCES = 256
"""Each resource is an entry of the Node's status, which must stay small enough to be stored."""
PREVIEW_SECONDS = 2.0
STOPPED = "its device plugin has stopped"
log = get_logger(__name__)


@dataclass(slots=True)
class _Resource:
    """`socket` is the name of the plugin's socket in `device-plugins`, or ''.

    `connection` is None before it registers.
    """

    socket: str
    devices: Sequence[DeviceInfo] = ()
    connection: Connection | None = None
    task: asyncio.Task[None] | None = None


class DevicePlugins:
    """See `DeviceDriver` and its optional Protocols."""

    def __init__(self, directory: KubeletDirectory, state_dir: Path) -> None:
        self._path = state_dir / "resources.json"
        self._watcher = watcher_of(directory)
        self._socket = KubeletSocket(
            directory,
            (DEVICE_PLUGINS, POD_RESOURCES),
            lambda: (methods(), {"Register": self._on_register}),
            self._remove_plugin_sockets,
        )
        self._resources: dict[str, _Resource] = {}
        with suppress(ValueError, AttributeError):
            stored = json.loads(read_or_empty(self._path))
            self._resources = {resource: _Resource(str(socket)) for resource, socket in stored.items()}
        self._changed = asyncio.Event()
        self._serving: tuple[asyncio.TaskGroup, Clock] | None = None

    async def serve(self, access: DeviceAccess) -> None:
        """Register plugins until cancelled."""
        async with asyncio.TaskGroup() as group:
            self._serving = group, access.clock
            for resource, entry in self._resources.items():
                entry.task = group.create_task(self._expire(resource, entry, access.clock))
            group.create_task(self._socket.run(access.clock))
            try:
                await self._watcher.serve(TYPE, self, access.clock)
            finally:
                self._serving = None

    async def prepare_pod(self, pod: Obj) -> None:
        """Serve the socket for a plugin's pod. It must not start if it would register with a kubelet instead."""
        if self._socket.is_mounted_by(pod):
            await self._socket.open()

    async def degradations(self) -> Sequence[Degradation]:
        """Return the registrations through the plugin watcher that have failed."""
        problems = self._watcher.problems(TYPE)
        return [Degradation(DegradedCondition.RUNTIME, "DevicePluginNotRegistered", problem) for problem in problems]

    async def list_devices(self) -> Mapping[str, Sequence[DeviceInfo]]:
        """Return what the plugins have last reported."""
        return {resource: await _with_previews(entry) for resource, entry in list(self._resources.items())}

    async def guarded_variables(self) -> Mapping[str, str]:
        """Return NVIDIA's variable while its plugin offers GPUs."""
        return nvidia.guarded_variables(self._resources)

    async def watch_devices(self) -> AsyncIterator[None]:
        """Yield after a plugin's report."""
        while True:
            await self._changed.wait()
            self._changed.clear()
            yield

    async def preferred_devices(
        self, resource: str, available: Sequence[str], required: Sequence[str], count: int
    ) -> Sequence[str]:
        """Call GetPreferredAllocation."""
        return await self._connection(resource).prefer(available, required, count)

    async def allocate(self, resource: str, device_ids: Sequence[str]) -> DeviceAllocation:
        """Call Allocate."""
        return await self._connection(resource).allocate(device_ids)

    async def pre_start(self, resource: str, device_ids: Sequence[str]) -> None:
        """Call PreStartContainer."""
        await self._connection(resource).pre_start(device_ids)

    def _connection(self, resource: str) -> Connection:
        entry = self._resources.get(resource)
        if entry is None or entry.connection is None:
            raise RuntimeDriverError(f"the device plugin of {resource} has not registered; check its pod on this node")
        return entry.connection

    async def register(self, plugin: Plugin) -> None:
        """Accept a plugin that the plugin watcher has found."""
        _check(plugin.name, plugin.versions)
        await self._add(plugin.name, plugin.endpoint, socket="")

    async def on_scan(self) -> None:
        """Do nothing: a plugin has stopped when its stream ends."""

    async def _on_register(self, request: Any) -> Mapping[str, Any]:
        try:
            _check(request.resource_name, [request.version])
            socket = _socket_name(request.endpoint)
            await self._add(request.resource_name, str(self._socket.folder / socket), socket)
        except (RuntimeDriverError, RpcError) as error:
            log.warning("device_plugin_not_registered", resource=request.resource_name, error=str(error))
            raise
        return {}

    async def _add(self, resource: str, endpoint: str, socket: str) -> None:
        """Follow a plugin. It replaces an earlier one of the resource, as during an upgrade."""
        if self._serving is None:
            raise RuntimeDriverError("the node's agent is stopping")
        group, clock = self._serving
        connection = await connect(endpoint, clock)
        if resource not in self._resources and len(self._resources) >= MAX_RESOURCES:
            raise RuntimeDriverError(f"this node already has {MAX_RESOURCES} resources of device plugins")
        entry = self._resources.setdefault(resource, _Resource(socket))
        if entry.task is not None:
            entry.task.cancel()
        entry.socket = socket
        entry.connection = connection
        entry.task = group.create_task(self._follow(resource, entry, connection, clock))
        self._save()
        log.info("device_plugin_registered", resource=resource, endpoint=endpoint)

    async def _follow(self, resource: str, entry: _Resource, connection: Connection, clock: Clock) -> None:
        def update(devices: Sequence[DeviceInfo]) -> None:
            entry.devices = devices
            self._changed.set()

        reason = "it has ended ListAndWatch"
        try:
            await connection.watch(update)
        except (RpcError, TimeoutError) as error:
            reason = str(error)
        log.warning("device_plugin_stopped", resource=resource, reason=reason)
        await self._expire(resource, entry, clock)

    async def _expire(self, resource: str, entry: _Resource, clock: Clock) -> None:
        entry.devices = [replace(device, healthy=False, message=STOPPED) for device in entry.devices]
        self._changed.set()
        await clock.sleep(GRACE_SECONDS)
        del self._resources[resource]
        self._save()

    def _save(self) -> None:
        self._changed.set()
        sockets = {resource: entry.socket for resource, entry in self._resources.items()}
        try:
            write_atomically(self._path, json.dumps(sockets))
        except OSError as error:
            log.warning("device_plugins_not_stored", error=str(error))

    def _remove_plugin_sockets(self) -> None:
        """Make the plugins register again. Unlike the kubelet, delete only the sockets that they have registered."""
        for entry in list(self._resources.values()):
            path = self._socket.folder / entry.socket
            if path.parent == self._socket.folder and path.is_socket():
                path.unlink(missing_ok=True)


async def _with_previews(entry: _Resource) -> Sequence[DeviceInfo]:
    if entry.connection is None:
        return entry.devices
    with suppress(WindlassError, TimeoutError):  # a pod's own allocation reports it
        async with asyncio.timeout(PREVIEW_SECONDS):
            await entry.connection.request_previews(entry.devices)
    return [
        replace(device, preview=entry.connection.previews.get(nvidia.gpu_of(device.id))) for device in entry.devices
    ]


def _socket_name(endpoint: str) -> str:
    """Return a plugin's socket relative to the folder. A new agent deletes it, so it must not name another file."""
    path = Path(endpoint.lstrip("/"))
    if ".." in path.parts or "\0" in endpoint or path.name in ("", *KubeletSocket.FILE_NAMES):
        raise RuntimeDriverError(f"the endpoint {endpoint!r} must be the plugin's own socket in {DEVICE_PLUGINS}")
    return str(path)


def _check(resource: str, versions: Sequence[str]) -> None:
    if VERSION not in versions:
        raise RuntimeDriverError(f"the plugin supports the API versions {list(versions)}, and {VERSION} is required")
    if not is_extended(resource):
        raise RuntimeDriverError(f"{resource!r} is not an extended resource name such as example.com/gpu")
