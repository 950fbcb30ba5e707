"""The volume driver that the agent sees: one broker for all CSI drivers of the node."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from weakref import WeakValueDictionary

from windlass import Obj, VolumeDriverError
from windlass.plugin.interfaces.degradation import Degradation
from windlass.plugin.interfaces.volume import BrokerAccess, Published, PublishRequest, VolumeAccess, VolumeUsage
from windlass_hostlib.kubelet import KubeletDirectory, is_driver_pod
from windlass_hostlib.kubelet.directory import PODS
from windlass_storage.binding import UnstagedDriver, driver_errors
from windlass_storage.csi.checks import CSI
from windlass_storage.csi.endpoint import Endpoint
from windlass_storage.csi.expansion import NodeExpansion
from windlass_storage.csi.mounter import Mounter
from windlass_storage.csi.records import Record, Records
from windlass_storage.csi.registry import DriverRegistry
from windlass_storage.csi.statistics import VolumeStatistics
from windlass_storage.csi.volume import CsiVolume, source_of

READERS = replace(CSI, title="Add-ons that read pods' volumes")
REPUBLISH_SECONDS = 60.0
"""The kubelet republishes at each sync of a pod, which is about once a minute."""


@dataclass(frozen=True, slots=True)
class _Serving:
    """The parts that need a running agent. A cleanup works without them."""

    registry: DriverRegistry
    expansion: NodeExpansion
    statistics: VolumeStatistics


class CsiDriver(UnstagedDriver):
    """See `NodeVolumeDriver` and `VolumeBroker`. As CSI requires, one volume is changed by one call at a time."""

    sources = ("csi",)

    def __init__(self, kubelet_dir: Path, state_dir: Path, node_name: str) -> None:
        self._directory = KubeletDirectory(kubelet_dir, state_dir, node_name, CSI)
        self._records = Records(state_dir / "records")
        self._mounter = Mounter(self._directory, self._records)
        self._serving: _Serving | None = None
        self._locks: WeakValueDictionary[tuple[str, str], asyncio.Lock] = WeakValueDictionary()

    async def serve(self, access: BrokerAccess) -> None:
        """Register drivers until cancelled."""
        registry = DriverRegistry(self._directory, access)
        expansion = NodeExpansion(self._directory.node_name, access)
        self._serving = _Serving(registry, expansion, VolumeStatistics(access.clock))
        async with asyncio.TaskGroup() as group:
            group.create_task(registry.follow_limits())
            await registry.run()

    async def update_limit(self, name: str) -> None:
        """Record a driver's current volume limit, because an attachment has exceeded it."""
        if self._serving is not None:
            await self._serving.registry.update_limit(name)

    async def prepare_pod(self, pod: Obj) -> None:
        """Create and share the kubelet's directory for a driver's pod."""
        if is_driver_pod(pod, self._directory.root):
            with driver_errors():
                await asyncio.to_thread(self._directory.claim, shared=True)
            if self._serving is not None:
                self._serving.registry.scan()

    def pods_directory(self) -> Path:
        """Return where add-ons look for pods' volumes."""
        return self._directory.root / PODS

    async def claim_pods_directory(self) -> None:
        """Create and share that directory. Raises VolumeDriverError."""
        own = self._directory
        for_readers = KubeletDirectory(own.root, own.state_dir, own.node_name, READERS)
        with driver_errors():
            await asyncio.to_thread(for_readers.claim, (PODS,), shared=True)

    async def check_driver(self, name: str) -> None:
        """Raise VolumeDriverError unless a driver is registered."""
        await self._endpoint(name)

    async def degradations(self) -> Sequence[Degradation]:
        """Return the registrations that have failed."""
        return self._serving.registry.degradations() if self._serving else ()

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:
        """Stage, publish and expand a volume, as far as each is needed."""
        name = source_of(request)["driver"]
        endpoint = await self._endpoint(name)
        described = await access.fetch("CSIDriver", "", name)
        volume = CsiVolume(request, described["spec"] if described else {}, self._directory.root)
        volume.check_mode()
        async with self._lock(name, volume.handle):
            with driver_errors():
                await asyncio.to_thread(Path(request.target).touch)  # the agent unpublishes the targets that it finds
                if not volume.is_inline:
                    await self._mounter.stage(volume, endpoint, access)
                await self._mounter.publish(volume, endpoint, access)
            if self._serving is not None and not volume.is_inline:
                await self._serving.expansion.finish(volume, endpoint, access)
        refresh = REPUBLISH_SECONDS if volume.settings.get("requiresRepublish") and not volume.is_block else None
        return Published(str(volume.target_path), refresh, readonly=volume.readonly, is_device=volume.is_block)

    async def node_unpublish_volume(self, target: str) -> None:
        """Unpublish a volume, and unstage it after its last pod."""
        with driver_errors(reason="FailedUnMount"):
            if record := await self._records.find(target):
                async with self._lock(record.driver, record.handle):
                    await self._mounter.unmount(record, await self._endpoint_of(record))
                    await self._forget(record)
            await asyncio.to_thread(Path(target).unlink, missing_ok=True)

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Return the usage that the volume's driver reports."""
        record = next((other for other in (await self._records.all()).values() if other.target_path == path), None)
        if record is None or self._serving is None:
            return VolumeUsage()
        endpoint = await self._endpoint_of(record)
        return await self._serving.statistics.usage(endpoint, record.handle, record.device_path or path)

    async def teardown(self) -> None:
        """Remove the mounts that drivers did not remove, and release the kubelet's directory."""
        with driver_errors(reason="FailedUnMount"):
            await self._mounter.unmount_without_drivers()
            await asyncio.to_thread(self._directory.release)

    def _lock(self, driver: str, handle: str) -> asyncio.Lock:
        return self._locks.setdefault((driver, handle), asyncio.Lock())

    async def _find(self, name: str) -> Endpoint | None:
        return await self._serving.registry.find(name) if self._serving else None

    async def _endpoint(self, name: str) -> Endpoint:
        if endpoint := await self._find(name):
            return endpoint
        missing = f"driver name {name} not found in the list of registered CSI drivers"
        problem = await asyncio.to_thread(self._directory.problem)
        raise VolumeDriverError(f"{missing}. {problem}" if problem else missing)

    async def _endpoint_of(self, record: Record) -> Endpoint:
        """Return the endpoint for a mounted volume. Its driver may still respond without being registered."""
        return await self._find(record.driver) or Endpoint(record.endpoint)

    async def _forget(self, record: Record) -> None:
        if self._serving is None:
            return
        self._serving.statistics.forget(record.device_path or record.target_path)
        if all(other.staging_path != record.staging_path for other in (await self._records.all()).values()):
            self._serving.expansion.forget(record.driver, record.handle)
