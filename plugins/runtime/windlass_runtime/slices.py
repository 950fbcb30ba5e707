"""Pod cgroups as systemd slices, for a daemon whose cgroup driver is `systemd`.

systemd owns these cgroups. It overwrites limits that were written to their files, and it keeps a slice active after
its last container has exited. So a pod's slice is started as a transient unit that carries the limits, and is stopped
explicitly. Stopping a slice kills everything in it, so only empty slices are stopped.
"""

import asyncio
import math
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from dbus_fast import BusType, Message, MessageType, Variant
from dbus_fast.aio import MessageBus
from dbus_fast.errors import AuthError, DBusError, InvalidAddressError

from windlass import RuntimeDriverError
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.interfaces.runtime import ContainerResources
from windlass_runtime import pod_cgroups
from windlass_runtime.linux import cgroups

SERVICE = "org.freedesktop.systemd1"
MANAGER_PATH = "/org/freedesktop/systemd1"
DESCRIPTION = "Windlass pods"
"""Marks the slices that Windlass started. A kubelet on the same machine uses the same unit names."""
ROOTS = "**/*kubepods.slice"
"""The slice of all pods, below any cgroup root."""
CLASSES = ("besteffort", "burstable")
CALL_SECONDS = 30.0
JOB_POLL_SECONDS = 0.01
QUOTA_STEP_MICROS = 10_000
"""systemd stores a CPU quota in whole percent."""


class NoSystemBusError(RuntimeDriverError):
    """The D-Bus system bus is not installed or not running."""


def limit_properties(resources: ContainerResources, *, unified: bool) -> dict[str, Variant]:
    """Return the unit properties that enforce a pod's limits."""
    values: dict[str, int] = {}
    if millis := resources.cpu_request_millis:
        # On version 1, systemd would scale a weight to 40% of the shares that the kubelet sets.
        values |= {"CPUWeight": cgroups.cpu_weight(millis)} if unified else {"CPUShares": cgroups.cpu_shares(millis)}
    if resources.cpu_limit_millis:
        steps = math.ceil(resources.cpu_limit_millis * 1000 / QUOTA_STEP_MICROS)
        values["CPUQuotaPerSecUSec"] = steps * QUOTA_STEP_MICROS
    if resources.memory_limit_bytes:
        values |= {"MemoryMax": resources.memory_limit_bytes, "MemorySwapMax": 0}
    if resources.pids_limit:
        values["TasksMax"] = resources.pids_limit
    return {name: Variant("t", value) for name, value in values.items()}


class _Systemd:
    """The calls to systemd's manager, on one connection. Each raises DBusError."""

    def __init__(self, bus: MessageBus) -> None:
        self._bus = bus

    async def _send(self, path: str, interface: str, member: str, signature: str, *body: Any) -> Any:
        reply = await self._bus.call(Message(SERVICE, path, interface, member, signature=signature, body=list(body)))
        assert reply is not None
        if reply.message_type is MessageType.ERROR:
            raise DBusError(reply.error_name or "", str(reply.body[0]) if reply.body else member)
        return reply.body[0] if reply.body else None

    async def _call(self, member: str, signature: str, *body: Any, unless: str = "") -> Any:
        """Call a method of the manager. Return None if it fails with the error named `unless`."""
        try:
            return await self._send(MANAGER_PATH, f"{SERVICE}.Manager", member, signature, *body)
        except DBusError as error:
            if error.type != f"{SERVICE}.{unless}":
                raise
            return None

    async def _wait(self, job: str | None) -> None:
        number = job.rpartition("/")[2] if job else ""
        while number and await self._call("GetJob", "u", int(number), unless="NoSuchJob"):  # noqa: ASYNC110
            await asyncio.sleep(JOB_POLL_SECONDS)

    async def start(self, unit: str, limits: Mapping[str, Variant]) -> None:
        """Start a transient slice. An existing one is left as it is."""
        properties = {"Description": Variant("s", DESCRIPTION), "DefaultDependencies": Variant("b", False), **limits}
        arguments = unit, "replace", [list(pair) for pair in properties.items()], list[Any]()
        await self._wait(await self._call("StartTransientUnit", "ssa(sv)a(sa(sv))", *arguments, unless="UnitExists"))

    async def update(self, unit: str, limits: Mapping[str, Variant]) -> None:
        """Change a slice of ours.

        An implicit one is made transient first, so that the change ends when it is stopped.
        """
        if await self.is_ours(unit):
            await self.start(unit, limits)
            await self._call("SetUnitProperties", "sba(sv)", unit, True, [list(pair) for pair in limits.items()])

    async def stop(self, unit: str) -> None:
        """Stop a unit, if it is loaded."""
        await self._wait(await self._call("StopUnit", "ss", unit, "replace", unless="NoSuchUnit"))

    async def is_ours(self, unit: str) -> bool:
        """Return whether Windlass started a slice, or systemd did so implicitly as the parent of another."""
        path = await self._call("GetUnit", "s", unit, unless="NoSuchUnit")
        if path is None:
            return False
        found = await self._send(path, "org.freedesktop.DBus.Properties", "GetAll", "s", f"{SERVICE}.Unit")
        return bool(found["Description"].value == DESCRIPTION or not found["FragmentPath"].value)


class Slices:
    """Starts and stops pods' slices. Every method raises RuntimeDriverError and is safe to repeat."""

    def __init__(self, bus_address: str | None = None, root: Path = cgroups.ROOT) -> None:
        self._bus_address = bus_address
        self._root = root
        self._weights: Mapping[str, int] = {}
        self._weighted: dict[str, int] = {}
        self._weighting = asyncio.Lock()

    @asynccontextmanager
    async def _systemd(self) -> AsyncIterator[_Systemd]:
        """Connect for one operation, so that a restart of the bus or of systemd needs no handling."""
        try:
            async with asyncio.timeout(CALL_SECONDS):
                bus = await self._connect()
                try:
                    yield _Systemd(bus)
                finally:
                    bus.disconnect()
        except (DBusError, OSError, EOFError) as error:
            raise RuntimeDriverError(f"systemd: {str(error) or 'no response'}") from error

    async def _connect(self) -> MessageBus:
        try:
            return await MessageBus(self._bus_address, bus_type=BusType.SYSTEM).connect()
        except (OSError, AuthError, InvalidAddressError) as error:
            raise NoSystemBusError(
                f"cannot connect to the D-Bus system bus ({error}); {install_hint('dbus')}"
            ) from error

    async def start(self, unit: str, resources: ContainerResources) -> None:
        """Start a pod's slice with its limits. Call this before the pod's first container starts."""
        async with self._systemd() as systemd:
            # systemd would start them implicitly. But if it was reloaded while an earlier one was transient, it still
            # looks for that one's deleted file, and reports the unit as not found.
            for parent in pod_cgroups.group_of(unit).split("/")[:-1]:
                if "kubepods" in parent and not self._directory(parent).is_dir():
                    await systemd.start(parent, {})
            await systemd.start(unit, self._properties(resources))
            await self._apply_weights(systemd)

    async def update(self, unit: str, resources: ContainerResources) -> None:
        """Change the limits of a pod's slice."""
        async with self._systemd() as systemd:
            await systemd.update(unit, self._properties(resources))

    async def set_weights(self, cpu_millis: Mapping[str, int]) -> None:
        """Set the CPU weights of slices above the pods' slices. One that does not exist gets it with its first pod."""
        self._weights = cpu_millis
        async with self._systemd() as systemd:
            await self._apply_weights(systemd)

    async def _apply_weights(self, systemd: _Systemd) -> None:
        async with self._weighting:
            for unit, millis in self._weights.items():
                if self._weighted.get(unit) != millis and self._directory(unit).is_dir():
                    await systemd.update(unit, self._properties(ContainerResources(cpu_request_millis=millis)))
                    self._weighted[unit] = millis

    def _properties(self, resources: ContainerResources) -> dict[str, Variant]:
        return limit_properties(resources, unified=cgroups.is_unified(self._root))

    async def stop(self, unit: str) -> None:
        """Stop a pod's slice, unless another sandbox of the pod still runs in it."""
        if not any(cgroups.members(self._directory(unit))):
            async with self._systemd() as systemd:
                await systemd.stop(unit)

    async def stop_parents(self) -> None:
        """Stop the slices above the pods' slices, unless they contain other cgroups or belong to another program."""
        async with self._systemd() as systemd:
            for unit in await asyncio.to_thread(self._parents):
                if await systemd.is_ours(unit) and not any(self._directory(unit).glob("*/")):
                    await systemd.stop(unit)

    def _parents(self) -> list[str]:
        """Return the slices above the pods' slices, innermost first."""
        units: list[str] = []
        for found in cgroups.folder("", "systemd", self._root).glob(ROOTS):
            units += [f"{found.stem}-{name}.slice" for name in CLASSES]
            units += reversed(pod_cgroups.group_of(found.name).split("/"))
        return units

    def _directory(self, unit: str) -> Path:
        return cgroups.folder(pod_cgroups.group_of(unit), "systemd", self._root)
