"""The device driver that the agent sees: one broker for all DRA drivers of the node."""

import asyncio
from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

from windlass import ApiError, NotFoundError, Obj, RuntimeDriverError
from windlass.apis.resources import RESOURCECLAIMS
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.devices import ClaimedDevice, DeviceAccess
from windlass_devices.claims.references import allocation_of, claim_name_of, entries_of, is_owned_by, is_reserved_for
from windlass_devices.kubelet import nvidia
from windlass_devices.kubelet.dra.health import HealthMonitor
from windlass_devices.kubelet.dra.records import PreparedDevice, Record, Records
from windlass_devices.kubelet.dra.registry import TYPE, DriverRegistry
from windlass_devices.kubelet.dra.slices import SliceWiper
from windlass_devices.kubelet.no_devices import NoDevices
from windlass_hostlib.kubelet import KubeletDirectory, is_driver_pod
from windlass_kinds.objects.pods import extended_claim_mappings, extended_claim_name

PREPARE = "NodePrepareResources"
UNPREPARE = "NodeUnprepareResources"


class _NotReservedError(RuntimeDriverError):
    """A pod has no claim that it may use."""


class DraDrivers(NoDevices):
    """See `DeviceBroker` and `ClaimPreparing`. A claim is changed by one call at a time."""

    def __init__(self, directory: KubeletDirectory, state_dir: Path) -> None:
        self._directory = directory
        self._registry = DriverRegistry(directory)
        self._wiper = SliceWiper(self._registry, directory.node_name, state_dir / "drivers.json")
        self._health = HealthMonitor(self._registry, self._update_statuses)
        self._records = Records(state_dir / "claims.json")
        self._prepared: set[str] = set()
        """The uids of the claims that this agent has prepared. A new one repeats the call, in case of a reboot."""
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._serving: DeviceAccess | None = None

    @property
    def _access(self) -> DeviceAccess:
        if self._serving is None:
            raise RuntimeDriverError("the node's agent is starting")
        return self._serving

    async def serve(self, access: DeviceAccess) -> None:
        """Register drivers until cancelled."""
        self._serving = access
        async with asyncio.TaskGroup() as group:
            group.create_task(self._wiper.run(access))
            group.create_task(self._health.run(access.clock))
            await self._registry.watcher.serve(TYPE, self._registry, access.clock)

    def _update_statuses(self) -> None:
        for pod_uid in self.claiming_pods():
            self._access.update_status(pod_uid)

    async def prepare_pod(self, pod: Obj) -> None:
        """Create the kubelet's directory for a driver's pod.

        The CSI plugin makes it a shared mount, and reports failures.
        """
        if is_driver_pod(pod, self._directory.root):
            with suppress(RuntimeDriverError, OSError):
                await asyncio.to_thread(self._directory.claim)
            self._registry.watcher.scan()

    async def degradations(self) -> Sequence[Degradation]:
        """Return the registrations that have failed."""
        problems = self._registry.watcher.problems(TYPE)
        return [Degradation(DegradedCondition.RUNTIME, "DraDriverNotRegistered", problem) for problem in problems]

    async def guarded_variables(self) -> Mapping[str, str]:
        """Return NVIDIA's variable while its driver is registered."""
        return nvidia.guarded_variables(plugin.name for plugin in self._registry.plugins())

    def claiming_pods(self) -> Collection[str]:
        """Return the uids of the pods that have a recorded claim."""
        return {uid for record in self._records.claims.values() for uid in record.pods}

    def claimed_devices(self, pod: Obj, container: Obj) -> Sequence[ClaimedDevice]:
        """Return the devices of the claims and requests that a container names, and of its extended resources."""
        records = {record.name: record for record in self._records.of_pod(pod["metadata"]["uid"])}
        found = []
        for label, name, request in _uses(pod, container):
            record = records.get(name)
            if record is None or record.devices.keys() != record.allocated.keys():
                raise RuntimeDriverError(
                    f"the pod's claim {label} is not prepared", reason="CreateContainerConfigError"
                )
            for driver, devices in record.devices.items():
                used = (device for device in devices if device.serves(request))
                found += [self._claimed(name, driver, device) for device in used]
        return list(dict.fromkeys(found))

    def _claimed(self, claim: str, driver: str, device: PreparedDevice) -> ClaimedDevice:
        health = self._health.of(driver, device.pool, device.name)
        return ClaimedDevice(
            claim, driver, device.pool, device.name, tuple(device.cdi_devices), health.state, health.message
        )

    async def prepare_claims(self, pod: Obj) -> None:
        """Record the pod's claims, and have their drivers prepare those that are not prepared yet."""
        wanted = await self._read_claims(pod)
        # A pod whose driver is missing is not recorded, so that it can be deleted without the driver.
        for driver in _by_driver(wanted):
            await self._registry.find(driver, self._access.clock)
        async with self._locked(wanted):
            records = [self._add(record, pod["metadata"]["uid"]) for record in wanted]
            await self._records.save()
            pending = [record for record in records if record.uid not in self._prepared]
            for driver, batch in _by_driver(pending).items():
                for record, result in await self._call(driver, PREPARE, batch):
                    record.devices[driver] = [_device(device) for device in result.devices]
            if pending:
                await self._records.save()
            self._prepared.update(record.uid for record in pending)

    async def unprepare_claims(self, pod_uid: str) -> None:
        """Have the drivers unprepare the claims that no other pod uses."""
        async with self._locked(self._records.of_pod(pod_uid)):
            records = self._records.of_pod(pod_uid)
            last = [record for record in records if record.pods == [pod_uid]]
            self._prepared.difference_update(record.uid for record in last)
            for driver, batch in _by_driver(last).items():
                await self._call(driver, UNPREPARE, batch)
            for record in records:
                record.pods.remove(pod_uid)
                if not record.pods:
                    del self._records.claims[record.uid]
            await self._records.save()

    async def _read_claims(self, pod: Obj) -> list[Record]:
        """Return a new record for each of the pod's claims."""
        containers = (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"])
        used = {
            use["name"] for container in containers for use in (container.get("resources") or {}).get("claims") or ()
        }
        found = {}
        for entry in entries_of(pod):
            try:
                claim = await self._read_claim(pod, entry)
            except _NotReservedError:
                # A running pod may have an unallocated claim that no container uses.
                if entry["name"] in used:
                    raise
                continue
            if claim is not None:
                found[claim["metadata"]["uid"]] = _new_record(claim)
        if extended_claim_name(pod):
            claim = await self._get_reserved(pod, extended_claim_name(pod), must_own=True)
            found[claim["metadata"]["uid"]] = _new_record(claim)
        return list(found.values())

    async def _read_claim(self, pod: Obj, entry: Any) -> Obj | None:
        """Return an entry's claim, or None if it needs none."""
        name = claim_name_of(pod, entry)
        if name is None:
            return None
        if not name:
            raise _NotReservedError(f"the ResourceClaim for {entry['name']} has not been created yet")
        return await self._get_reserved(pod, name, must_own="resourceClaimName" not in entry)

    async def _get_reserved(self, pod: Obj, name: str, *, must_own: bool) -> Obj:
        try:
            claim = await self._access.client.get(RESOURCECLAIMS, name, pod["metadata"]["namespace"])
        except NotFoundError as error:
            raise _NotReservedError(f"the ResourceClaim {name} does not exist") from error
        except (ApiError, OSError) as error:
            raise RuntimeDriverError(f"cannot read the ResourceClaim {name}: {error}") from error
        if must_own and not is_owned_by(claim, pod):
            raise _NotReservedError(f"the ResourceClaim {name} was not created for this pod")
        if allocation_of(claim) is None or not is_reserved_for(claim, pod["metadata"]["uid"]):
            raise _NotReservedError(f"the ResourceClaim {name} is not allocated and reserved for this pod")
        return claim

    def _add(self, new: Record, pod_uid: str) -> Record:
        record = self._records.claims.setdefault(new.uid, new)
        if record.allocated != new.allocated:
            raise RuntimeDriverError(f"the ResourceClaim {new.name} is still prepared for the devices of a deleted pod")
        if pod_uid not in record.pods:
            record.pods.append(pod_uid)
        return record

    async def _call(self, driver: str, method: str, batch: Sequence[Record]) -> list[tuple[Record, Any]]:
        """Return each claim with its result. Raises RuntimeDriverError unless all have succeeded."""
        results = await self._registry.call(driver, method, batch, self._access.clock)
        for record in batch:
            error = results[record.uid].error if record.uid in results else "the response omits it"
            if error:
                raise RuntimeDriverError(
                    f"DRA driver {driver}: {method} failed for ResourceClaim {record.name}: {error}"
                )
        return [(record, results[record.uid]) for record in batch]

    @asynccontextmanager
    async def _locked(self, records: Iterable[Record]) -> AsyncIterator[None]:
        async with AsyncExitStack() as stack:
            for uid in sorted(record.uid for record in records):  # one order for all pods, so that none deadlocks
                await stack.enter_async_context(self._locks.setdefault(uid, asyncio.Lock()))
            yield


def _new_record(claim: Obj) -> Record:
    allocated: dict[str, list[str]] = {}
    for result in (claim["status"]["allocation"].get("devices") or {}).get("results") or ():
        allocated.setdefault(result["driver"], []).append(f"{result['pool']}/{result['device']}")
    metadata = claim["metadata"]
    return Record(metadata["uid"], metadata["namespace"], metadata["name"], allocated)


def _by_driver(records: Iterable[Record]) -> dict[str, list[Record]]:
    batches: dict[str, list[Record]] = {}
    for record in records:
        for driver in record.allocated:
            batches.setdefault(driver, []).append(record)
    return batches


def _device(device: Any) -> PreparedDevice:
    return PreparedDevice(list(device.request_names), device.pool_name, device.device_name, list(device.cdi_device_ids))


def _uses(pod: Obj, container: Obj) -> Iterator[tuple[str, str, str]]:
    """Yield what a container uses: its name in the pod's spec, the claim's name, and the request or '' for all."""
    resources = container.get("resources") or {}
    names = {entry["name"]: claim_name_of(pod, entry) for entry in entries_of(pod)}
    for use in resources.get("claims") or ():
        name = names.get(use["name"], "")
        if name is not None:
            yield use["name"], name, use.get("request", "")
    for mapping in extended_claim_mappings(pod, container["name"]):
        if mapping["resourceName"] in resources.get("requests", ()):
            yield mapping["resourceName"], extended_claim_name(pod), mapping["requestName"]
