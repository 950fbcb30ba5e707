"""Measures the holdings of a node. It reads only the disk and the runtime, so it works without the API server."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from windlass import Obj, RuntimeDriverError
from windlass.apimachinery.meta import key_of
from windlass.logs import get_logger
from windlass.objects import int_value
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import ContainerStatus
from windlass_hostagent.claim_names import ClaimNames
from windlass_hostagent.eviction.disk import processes
from windlass_hostagent.eviction.disk.holdings import CONTAINER_FILES, Holding, Kind
from windlass_hostagent.eviction.disk.kept_layers import with_kept_layers
from windlass_hostagent.eviction.ranking import STORAGE, requested
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.pods.plan import containers_mounting
from windlass_hostagent.pods.steps.node_files import SIMULATED, written_bytes
from windlass_hostagent.pods.volumes.records import VOLUMES
from windlass_hostagent.pods.volumes.uses import CLAIMS, read_use
from windlass_hostagent.stats.sample import NodeSample, read_filesystem
from windlass_hostlib.disk_use import DiskMeasuring, DiskUse, LocalData, LocalStoring
from windlass_kinds.rules.volume_matching import claim_ref

CONTAINER_SECONDS = 30.0
log = get_logger(__name__)


class Disks:
    """The two file systems that the node watches, which may be one."""

    def __init__(self, sample: NodeSample) -> None:
        self.nodefs = sample.nodefs
        self.imagefs = sample.imagefs

    def containing(self, path: str) -> list[str]:
        """Return the names of those that contain a path. Blocks."""
        watched = {"nodefs": self.nodefs.path, "imagefs": self.imagefs.path}
        return [name for name, place in watched.items() if _share_space(path, place)]

    def amounts(self, uses: Iterable[DiskUse]) -> Counter[str]:
        """Add up uses by eviction signal. Blocks."""
        total = Counter[str]()
        for use in uses:
            for name in self.containing(use.path):
                total[f"{name}.available"] += use.bytes
                total[f"{name}.inodesFree"] += use.inodes
        return total

    def tree(self, path: str) -> Counter[str]:
        """Measure a directory, unless it is on another file system. Blocks."""
        with suppress(OSError):  # it was removed meanwhile
            if self.containing(path):
                used = trees.measure(str(Path(path).resolve()))
                return self.amounts([DiskUse(path, used.bytes, used.inodes)])
        return Counter()


def _share_space(path: str, other: str) -> bool:
    """Return whether two paths use the same free space. An overlay or a Btrfs subvolume has a device of its own."""
    try:
        if Path(path).stat().st_dev == Path(other).stat().st_dev:
            return True
        one = read_filesystem(path)
        two = read_filesystem(other)
    except OSError:
        return False
    return one.capacity == two.capacity and abs(one.available - two.available) * 100 < one.capacity


class DiskMeter:
    """`drivers` are the node's volume drivers."""

    def __init__(self, context: AgentContext, drivers: Iterable[object]) -> None:
        self._context = context
        self._storing = [driver for driver in drivers if isinstance(driver, LocalStoring)]
        self._static: dict[str, LocalData] = {}
        self._claims: dict[str, str] = {}
        """Both by PersistentVolume. They outlast its last pod, because its data does."""

    async def measure(self, sample: NodeSample, pods: Sequence[Obj]) -> list[Holding]:
        """Measure the holdings of the node's pods, and of all its volumes. Raises RuntimeDriverError and OSError."""
        disks = Disks(sample)
        containers = await self._measure_containers(disks)
        holdings = await asyncio.to_thread(self._measure_files, disks, pods, containers)
        signals = [f"{name}.available" for name in await asyncio.to_thread(disks.containing, disks.imagefs.path)]
        return await with_kept_layers(holdings, self._context.runtime, signals)

    async def busiest_writer(self, pods: Sequence[Obj]) -> Obj:
        """Return which of the pods that share a claim has written most, or else the newest."""
        written = Counter[str]()
        for container in await self._context.runtime.list_containers():
            if self._has_processes(container):
                count = await in_own_thread(processes.bytes_written, container.id, container.pid)
                written[_uid_of(container)] += count
        return max(
            pods, key=lambda pod: (written[pod["metadata"]["uid"]], pod["metadata"].get("creationTimestamp", ""))
        )

    def _has_processes(self, container: ContainerStatus) -> bool:
        return bool(container.pid) and self._context.runtime_name != SIMULATED

    async def _measure_containers(self, disks: Disks) -> dict[str, list[DiskUse]]:
        """Return the containers' uses by pod uid."""
        runtime = self._context.runtime
        found = defaultdict[str, list[DiskUse]](list)
        unmeasured = set()
        for container in await runtime.list_containers():
            own = (
                await _contained(runtime.container_disk_use(container.id)) if isinstance(runtime, DiskMeasuring) else ()
            )
            found[_uid_of(container)] += own
            if not own:
                unmeasured.add(container.id)
            if self._has_processes(container):
                deleted = in_own_thread(processes.deleted_files, container.id, container.pid)
                found[_uid_of(container)] += await _contained(deleted)
        for stats in await runtime.container_stats() if unmeasured else ():
            if stats.container_id in unmeasured:
                layer = DiskUse(disks.imagefs.path, max(0, stats.rootfs_bytes))
                logs = DiskUse(disks.nodefs.path, max(0, stats.log_bytes))
                found[stats.labels.get(LABEL_UID, "")] += [layer, logs]
        return found

    def _measure_files(
        self, disks: Disks, pods: Sequence[Obj], containers: Mapping[str, Sequence[DiskUse]]
    ) -> list[Holding]:
        own = [self._of_pod(disks, pod, containers.get(pod["metadata"]["uid"], ())) for pod in pods]
        return own + self._of_volumes(disks, pods)

    def _folder(self, pod: Obj) -> Path:
        return self._context.data_dir / "pods" / str(pod["metadata"]["uid"])

    def _of_pod(self, disks: Disks, pod: Obj, containers: Sequence[DiskUse]) -> Holding:
        folder = self._folder(pod)
        node_files = DiskUse(str(folder), written_bytes(folder))
        parts = {CONTAINER_FILES: disks.amounts([*containers, node_files])}
        for volume in pod["spec"].get("volumes") or ():
            if volume.get("emptyDir") is not None:
                for driver in (folder / VOLUMES).glob("*"):
                    if used := disks.tree(str(driver / volume["name"])):
                        parts[f'the emptyDir "{volume["name"]}"'] = used
        uid = pod["metadata"]["uid"]
        amounts = sum(parts.values(), Counter())
        return Holding(Kind.POD, uid, key_of(pod), amounts, requested(pod, STORAGE), [uid], parts)

    def _of_volumes(self, disks: Disks, pods: Sequence[Obj]) -> list[Holding]:
        in_use, writers = self._volumes_in_use(pods)
        listed = {data.volume_name: data for driver in self._storing for data in driver.local_data()}
        for name, volume in in_use.items():
            if reference := claim_ref(volume):
                self._claims[name] = f"{reference.get('namespace')}/{reference.get('name')}"
            if name not in listed and (data := _static_data(volume)):
                self._static[name] = data
        self._static = {name: data for name, data in self._static.items() if disks.containing(data.path)}
        known = self._static | listed
        self._claims = {name: claim for name, claim in self._claims.items() if name in known}
        return [
            Holding(
                Kind.SPOOL if data.is_spool else Kind.CLAIM,
                f"volume/{name}",
                self._claims.get(name) or ClaimNames(self._context.data_dir).of(name) or name,
                disks.tree(data.path),
                data.size_bytes,
                writers.get(name, ()),
                may_predate=name not in listed or Path(data.path).is_symlink(),
            )
            for name, data in known.items()
        ]

    def _volumes_in_use(self, pods: Sequence[Obj]) -> tuple[dict[str, Obj], dict[str, list[str]]]:
        """Return the PersistentVolumes that are mounted, and the uids of their writers, by their names."""
        in_use = {}
        writers = defaultdict(list)
        for pod in pods:
            for volume in pod["spec"].get("volumes") or ():
                use = read_use(self._folder(pod) / CLAIMS / volume["name"])
                if use is None:
                    continue
                in_use[use.name] = use.persistent_volume
                is_readonly = (volume.get("persistentVolumeClaim") or {}).get("readOnly")
                if not is_readonly and containers_mounting(pod, volume["name"], only_writers=True):
                    writers[use.name].append(pod["metadata"]["uid"])
        return in_use, writers


async def _contained(measuring: Awaitable[Sequence[DiskUse]]) -> Sequence[DiskUse]:
    """Await a container's measurement. One that fails or hangs must not hide the others."""
    try:
        async with asyncio.timeout(CONTAINER_SECONDS):
            return await measuring
    except (RuntimeDriverError, TimeoutError, OSError) as error:
        log.warning("container_not_measured", error=str(error) or "no response")
        return ()


def _static_data(volume: Obj) -> LocalData | None:
    """Return the directory of a PersistentVolume that an administrator has created on the node, if it is one."""
    spec = volume["spec"]
    source = spec.get("local") or spec.get("hostPath")
    if not source:
        return None
    size_bytes = int_value(str((spec.get("capacity") or {}).get("storage", 0)))
    return LocalData(volume["metadata"]["name"], source["path"], size_bytes)


def _uid_of(container: ContainerStatus) -> str:
    return container.labels.get(LABEL_UID, "")
