"""Calls one device plugin, and translates its responses."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from windlass import Clock, RuntimeDriverError
from windlass.plugin.interfaces.devices import DeviceAllocation, DeviceInfo
from windlass.plugin.interfaces.runtime import Device, Mount
from windlass_devices.kubelet import nvidia
from windlass_hostlib.kubelet import UNREACHABLE, Methods, RpcError, call, follow

# Like the kubelet, wait for a plugin that registers before it listens.
CONNECT_SECONDS = 10.0
CONNECT_RETRY_SECONDS = 0.25
CALL_SECONDS = 30.0


def methods() -> Methods:
    """Return the API's methods."""
    from windlass_devices.kubelet.device_plugins.messages import METHODS  # noqa: PLC0415 - protobuf only with a plugin

    return METHODS


@dataclass(frozen=True, slots=True)
class Connection:
    """A plugin's socket and its options. The methods raise WindlassError."""

    endpoint: str
    needs_pre_start: bool
    has_preferences: bool
    previews: dict[str, DeviceAllocation] = field(default_factory=dict)

    async def watch(self, on_devices: Callable[[Sequence[DeviceInfo]], None]) -> None:
        """Pass each list of devices to a function, until the plugin stops."""
        await follow(self.endpoint, methods(), "ListAndWatch", lambda response: on_devices(_devices(response)))

    async def prefer(self, available: Sequence[str], required: Sequence[str], count: int) -> Sequence[str]:
        """Return the plugin's choice of devices, if it has one."""
        if not self.has_preferences:
            return ()
        request = {"available_device_ids": available, "must_include_device_ids": required, "allocation_size": count}
        response = await self._call("GetPreferredAllocation", container_requests=[request])
        return list(response.container_responses[0].device_ids) if response.container_responses else ()

    async def allocate(self, device_ids: Sequence[str]) -> DeviceAllocation:
        """Return what a container needs for its devices."""
        response = await self._call("Allocate", container_requests=[{"device_ids": device_ids}])
        if not response.container_responses:
            raise RuntimeDriverError(f"the device plugin at {self.endpoint} responded to Allocate without a container")
        return nvidia.with_fallbacks(_allocation(response.container_responses[0]))

    async def request_previews(self, devices: Sequence[DeviceInfo]) -> None:
        """Call Allocate once for each of NVIDIA's GPUs. Other plugins may reserve or reset a device in that call."""
        for device in devices:
            gpu = nvidia.gpu_of(device.id)
            if device.healthy and gpu and gpu not in self.previews:
                self.previews[gpu] = await self.allocate([device.id])

    async def pre_start(self, device_ids: Sequence[str]) -> None:
        """Let the plugin prepare a container's start, if it wants to."""
        if self.needs_pre_start:
            await self._call("PreStartContainer", device_ids=device_ids)

    async def _call(self, method: str, **fields: Any) -> Any:
        return await call(self.endpoint, methods(), method, CALL_SECONDS, **fields)


async def connect(endpoint: str, clock: Clock) -> Connection:
    """Read a plugin's options. The kubelet ignores those in its registration. Raises RpcError."""
    deadline = clock.monotonic() + CONNECT_SECONDS
    while True:
        try:
            options = await call(endpoint, methods(), "GetDevicePluginOptions", CONNECT_SECONDS)
        except RpcError as error:
            if error.code != UNREACHABLE or clock.monotonic() >= deadline:
                raise
            await clock.sleep(CONNECT_RETRY_SECONDS)
        else:
            return Connection(endpoint, options.pre_start_required, options.get_preferred_allocation_available)


def _devices(response: Any) -> list[DeviceInfo]:
    """Translate a list. Like the kubelet, keep the last of the entries with one id."""
    found = {}
    for device in response.devices:
        numa_nodes = [node.id for node in device.topology.nodes]
        found[device.id] = DeviceInfo(device.id, healthy=device.health == "Healthy", numa_nodes=numa_nodes)
    found.pop("", None)
    return list(found.values())


def _allocation(response: Any) -> DeviceAllocation:
    """Translate a container's response.

    Like the kubelet, keep the first of the entries for one path in the container.
    """
    devices: dict[str, Device] = {}
    for spec in response.devices:
        devices.setdefault(spec.container_path, Device(spec.host_path, spec.container_path, spec.permissions))
    mounts: dict[str, Mount] = {}
    for mount in response.mounts:
        mounts.setdefault(mount.container_path, Mount(mount.host_path, mount.container_path, mount.read_only))
    return DeviceAllocation(
        devices=list(devices.values()),
        mounts=list(mounts.values()),
        env=dict(response.envs),
        cdi_devices=[device.name for device in response.cdi_devices],
        annotations=dict(response.annotations),
    )
