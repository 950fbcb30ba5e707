"""Assigns the node's devices to pods, and gets from their drivers what the containers need.

An assignment is written to disk before its container is created, and removed after the pod's containers have stopped.
So a crash can only leave a device reserved for too long, which `collect` corrects.

A driver may take part in the choice, so an assignment is not one step. The lock of its resource covers all of it.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Collection, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from windlass import Obj, RuntimeDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation
from windlass.plugin.interfaces.devices import (
    DeviceAllocation,
    DeviceBroker,
    DeviceDriver,
    DeviceInfo,
    DevicePreferring,
    DevicePreStarting,
    FallbackOffering,
)
from windlass_hostagent.devices.brokers import Brokers
from windlass_hostagent.devices.calls import PRE_START_SECONDS, CallError, call
from windlass_hostagent.devices.checkpoint import Assignment, Assignments, Checkpoint
from windlass_hostagent.devices.inventory import Inventory
from windlass_hostagent.devices.listing import device_listing
from windlass_hostagent.devices.plan import container_slots, device_ids, free_units, pick, requested
from windlass_hostagent.devices.shares import Share, share_of
from windlass_hostagent.extensions import Extension
from windlass_kinds.core.v1.nodes.devices import WHOLE_DEVICE
from windlass_kinds.rules.extended_resources import extended_claim_mappings

WAITING_REASON = "CreateContainerConfigError"
"""The worker retries this reason every few seconds, without back-off."""
log = get_logger(__name__)


class DeviceManager:
    """Call `discover` before the first pod. Without `data_dir` nothing is stored."""

    def __init__(self, drivers: Sequence[Extension[DeviceDriver]] = (), data_dir: Path | None = None) -> None:
        self._checkpoint = Checkpoint(data_dir)
        self._pods = dict(self._checkpoint.pods)
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self.inventory = Inventory(drivers, self._checkpoint.resources)
        self.brokers = Brokers(drivers)
        self.changed = asyncio.Event()
        """Set when `listing` may have changed. Its reader clears it."""

    def _save(self, pods: Assignments) -> None:
        """Write the checkpoint. While a driver fails, keep all earlier resources: it may own them. Raises OSError."""
        self._checkpoint.save(self.inventory.devices if self.inventory.failures() else self.inventory.owners, pods)

    def _try_save(self) -> None:
        self.changed.set()
        try:
            self._save(self._pods)
        except OSError as error:
            log.warning("device_checkpoint_not_written", error=str(error))

    def counts(self, *, only_healthy: bool = False) -> dict[str, int]:
        """Return the units of each resource."""
        return {
            resource: sum(device.count for device in devices.values() if device.healthy or not only_healthy)
            for resource, devices in self.inventory.devices.items()
        }

    def listing(self) -> str | None:
        """Return the Node annotation with the devices and their holders, or None without devices."""
        return device_listing(self.inventory.devices, self._pods)

    def awaited(self) -> list[str]:
        """Return the resources whose devices a broker does not know yet."""
        empty = (resource for resource in self.inventory.owners if not self.inventory.devices[resource])
        return [resource for resource in empty if isinstance(self.inventory.owners[resource].driver, DeviceBroker)]

    async def discover(self, *drivers: Extension[DeviceDriver]) -> None:
        """Query these drivers once, or all of them."""
        await asyncio.gather(*map(self.inventory.query, drivers or self.inventory.drivers))
        self._try_save()

    async def degradations(self) -> Sequence[Degradation]:
        """Return the failing drivers and the unhealthy devices."""
        return self.inventory.degradations()

    def holders(self) -> Collection[str]:
        """Return the uids of the pods that have devices, other than through claims."""
        return self._pods.keys()

    def assigned(self, pod: Obj, container: Obj) -> dict[str, list[DeviceInfo]]:
        """Return a container's devices by resource, including those that their driver no longer lists."""
        found = {}
        for resource, held in self._pods.get(pod["metadata"]["uid"], {}).items():
            slot = container_slots(pod["spec"], resource).get(container["name"], range(0))
            known = self.inventory.devices.get(resource, {})
            if ids := device_ids(held.units, slot):
                found[resource] = [known.get(device_id, DeviceInfo(device_id, healthy=False)) for device_id in ids]
        return found

    async def allocate(self, pod: Obj, container: Obj) -> DeviceAllocation:
        """Return what a container needs for its devices. Raises RuntimeDriverError, and OSError for the checkpoint."""
        claimed = {mapping["resourceName"] for mapping in extended_claim_mappings(pod)}
        resources = [name for name in self.inventory.devices if requested(container, name) and name not in claimed]
        parts = [await self._allocate(pod, container["name"], resource) for resource in resources]
        parts += [DeviceAllocation(cdi_devices=device.cdi_devices) for device in self.brokers.claimed(pod, container)]
        return DeviceAllocation(
            devices=list(dict.fromkeys(device for part in parts for device in part.devices)),
            mounts=list(dict.fromkeys(mount for part in parts for mount in part.mounts)),
            env={name: value for part in parts for name, value in part.env.items()},
            cdi_devices=list(dict.fromkeys(name for part in parts for name in part.cdi_devices)),
            annotations={key: value for part in parts for key, value in part.annotations.items()},
            cdi_fallbacks={name: vendor for part in parts for name, vendor in part.cdi_fallbacks.items()},
        )

    async def _allocate(self, pod: Obj, name: str, resource: str) -> DeviceAllocation:
        async with self._locks[resource]:
            owner, held = await self._hold(resource, pod, name)
        ids = device_ids(held.units, container_slots(pod["spec"], resource)[name])
        if not isinstance(owner.driver, DevicePreStarting):
            return await _call(owner, "allocate", partial(_allocation, owner.driver, resource, ids))
        await _call(owner, "pre_start", partial(owner.driver.pre_start, resource, ids), PRE_START_SECONDS)
        return held.allocations[name]

    async def _hold(self, resource: str, pod: Obj, name: str) -> tuple[Extension[DeviceDriver], Assignment]:
        """Return the driver for container `name`, and the pod's stored assignment.

        The assignment is created or changed as needed.
        """
        uid = pod["metadata"]["uid"]
        owner = self.inventory.owners.get(resource)
        held = self._pods.get(uid, {}).get(resource)
        if owner is None:
            raise self._shortage(resource)
        if held is not None:
            is_known = self.inventory.devices[resource].keys() >= set(held.units)
            former = None if is_known else self.inventory.superseded(held.driver, resource)
            if former is not None and not isinstance(former.driver, DevicePreStarting):
                return former, held
            if held.driver == owner.name and name in held.allocations:
                return owner, held
        held = await self._assign(owner, resource, pod, name)
        pods = {**self._pods, uid: {**self._pods.get(uid, {}), resource: held}}
        self._save(pods)
        self._pods = pods
        self.changed.set()
        return owner, held

    async def _assign(self, owner: Extension[DeviceDriver], resource: str, pod: Obj, name: str) -> Assignment:
        """Return the pod's assignment, with healthy devices for container `name`. Raises RuntimeDriverError.

        A pod gets its whole list at once, so that two pods cannot each wait for the other's half.
        """
        uid = pod["metadata"]["uid"]
        slots = container_slots(pod["spec"], resource)
        devices = self.inventory.devices[resource]
        free = self._free(resource)
        size = max(slot.stop for slot in slots.values())
        before = self._pods.get(uid, {}).get(resource) or Assignment([""] * size)
        healthy = {device.id for device in devices.values() if device.healthy}
        units = [
            "" if index in slots[name] and unit not in healthy else unit for index, unit in enumerate(before.units)
        ]
        if "" in units:
            self._check_takeover(owner, resource, uid)
        share = share_of(pod, resource) if "" in units else before.share
        if share is not None and "" in units:
            units = [self._shared_unit(resource, share, healthy)]
        if units.count("") > free.total():
            raise self._shortage(resource)
        allocations = {}
        for container, slot in slots.items():
            free -= Counter(await _fill(owner, resource, units, slot, free))
            ids = device_ids(units, slot)
            is_unchanged = ids == device_ids(before.units, slot) and before.driver == owner.name
            if is_unchanged and container in before.allocations:
                allocations[container] = before.allocations[container]
            elif ids and healthy.issuperset(ids) and isinstance(owner.driver, DevicePreStarting):
                work = partial(_allocation, owner.driver, resource, ids)
                allocations[container] = await _call(owner, "allocate", work, PRE_START_SECONDS)
        return Assignment(units, owner.name if devices.keys() >= set(units) else before.driver, allocations, share)

    def _shared_unit(self, resource: str, share: Share, healthy: Collection[str]) -> str:
        """Return the device that has a share's number, or '' if any free one will do. Raises RuntimeDriverError."""
        for (number, unit), thousandths in self._shared(resource).items():
            if number != share.number or unit not in healthy:
                continue
            if thousandths + share.thousandths > WHOLE_DEVICE:  # a pod was deleted by force, or bound by hand
                message = f"not enough free {resource}: other pods have {thousandths} thousandths of the device {unit}"
                raise RuntimeDriverError(message, reason=WAITING_REASON)
            return unit
        listed = list(self.inventory.devices[resource])
        is_idle = share.number < len(listed) and self._free(resource)[listed[share.number]]
        return listed[share.number] if is_idle else ""

    def _assignments(self, resource: str) -> list[Assignment]:
        return [held[resource] for held in self._pods.values() if resource in held]

    def _shared(self, resource: str) -> Counter[tuple[int, str]]:
        """Return the thousandths in use, by the scheduler's number and the unit."""
        shared: Counter[tuple[int, str]] = Counter()
        for held in self._assignments(resource):
            if held.share is not None:
                shared[held.share.number, held.units[0]] += held.share.thousandths
        return shared

    def _used(self, resource: str) -> Counter[str]:
        whole = Counter(unit for held in self._assignments(resource) if held.share is None for unit in held.units)
        return whole + Counter(unit for _, unit in self._shared(resource))

    def _free(self, resource: str) -> Counter[str]:
        used = self._used(resource)
        # NVIDIA's time slice `ID::3` still occupies the device `ID` after time-slicing was turned off.
        sliced = Counter(unit.rpartition("::")[0] for unit in used)
        return free_units(self.inventory.devices[resource], used + sliced)

    def _shortage(self, resource: str) -> RuntimeDriverError:
        if resource in self.awaited():
            message = f"the node has no {resource} until its device plugin reports them; check the plugin's pod"
            return RuntimeDriverError(message, reason=WAITING_REASON)
        total = self.counts()[resource]
        healthy = self.counts(only_healthy=True)[resource]
        used = self._used(resource).total()
        message = f"not enough free {resource}: the node has {total}, {healthy} healthy, {used} in use"
        return RuntimeDriverError(message, reason=WAITING_REASON)

    def _check_takeover(self, owner: Extension[DeviceDriver], resource: str, uid: str) -> None:
        """Raise RuntimeDriverError while another pod has a device under an earlier driver's id.

        That id may refer to any of the devices.

        A fallback derives its ids from files, so they can also change without a change of the driver.
        """
        comparable = ("",) if isinstance(owner.driver, FallbackOffering) else ("", owner.name)
        for other, assignments in self._pods.items():
            held = assignments.get(resource)
            if other == uid or held is None or held.driver in comparable:
                continue
            if unknown := set(held.units) - self.inventory.devices[resource].keys():
                raise RuntimeDriverError(
                    f"{resource} is not assigned until the pod with the uid {other} is deleted: it has the device "
                    f"{min(unknown)} of {held.driver}, which {owner.name} does not list",
                    reason=WAITING_REASON,
                )

    def release(self, uid: str) -> None:
        """Free the devices of a pod whose containers will not run again."""
        if self._pods.pop(uid, None) is not None:
            self._try_save()

    def collect(self, is_kept: Callable[[str], bool]) -> None:
        """Free the devices of all other pods."""
        for uid in [uid for uid in self._pods if not is_kept(uid)]:
            self.release(uid)
        self.brokers.collect(is_kept)


async def _fill(
    owner: Extension[DeviceDriver], resource: str, units: list[str], slot: range, free: Counter[str]
) -> list[str]:
    """Put free devices into the empty positions of a container's part of `units`, and return them."""
    empty = [index for index in slot if not units[index]]
    preferred: Sequence[str] = ()
    if empty and isinstance(owner.driver, DevicePreferring):
        required = device_ids(units, slot)
        available = list(dict.fromkeys([*required, *free]))
        work = partial(_preference, owner.driver, resource, available, required, len(slot))
        preferred = await _call(owner, "preferred_devices", work)
    picked = pick(free, len(empty), preferred)
    for index, device_id in zip(empty, picked, strict=True):
        units[index] = device_id
    return picked


async def _preference(
    driver: DevicePreferring, resource: str, available: Sequence[str], required: Sequence[str], count: int
) -> list[str]:
    found = await driver.preferred_devices(resource, available, required, count)
    return [device_id for device_id in found if device_id in available and device_id not in required]


async def _allocation(driver: DeviceDriver, resource: str, ids: Sequence[str]) -> DeviceAllocation:
    found: Any = await driver.allocate(resource, ids)
    if not isinstance(found, DeviceAllocation):
        raise RuntimeDriverError(f"expected a DeviceAllocation, not {type(found).__name__}")
    return found


async def _call[T](
    owner: Extension[DeviceDriver], method: str, work: Callable[[], Awaitable[T]], seconds: float | None = None
) -> T:
    try:
        return await call(owner, method, work, seconds)
    except CallError as error:
        error.report()
        raise
