"""Provides the kubelet's layout of pods' volumes while an add-on on this node relies on it.

A backup agent reads volumes at `/var/lib/kubelet/pods/UID/volumes/*/NAME`. A monitor of the node's file systems skips
only the mounts in that directory. Without such a pod, the node leaves the directory alone: it may belong to a kubelet.

With one, every pod gets a directory there, and its mounts are created in it or moved to it. Only a pod's own worker
moves them, in `settle`: a container that was starting meanwhile could get an empty directory. Files on the node's disk
stay in the data directory, and get a second mount if a pod reads them. `kubelet_paths` has the paths.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from typing import Protocol, runtime_checkable

from windlass import Obj, VolumeDriverError
from windlass.aio import every
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.volume import VolumeBroker
from windlass_hostagent.pods.volumes import kubelet_paths
from windlass_hostagent.pods.volumes.records import SUBPATHS, PodVolume, PodVolumes
from windlass_hostlib.kubelet import is_driver_pod
from windlass_hostlib.kubelet.directory import host_paths

MOUNTED_SOURCES = ("downwardAPI", "nfs", "projected", "secret")
TIMEOUT_SECONDS = 10.0
"""A file server that is down, or a busy worker, delays the start of a reader by this much."""
REASON = "KubeletDirectoryUnavailable"


@runtime_checkable
class KubeletDirectoryOwner(Protocol):
    """A volume broker that manages the kubelet's directory, and releases it in its `teardown`."""

    def pods_directory(self) -> Path:
        """Return the path of `pods` in the kubelet's directory."""
        ...

    async def claim_pods_directory(self) -> None:
        """Create it on a shared mount. Raises VolumeDriverError if it belongs to a kubelet or another node."""
        ...


class Interest(Enum):
    """How a pod relies on the layout."""

    READS_VOLUMES = auto()
    FOLLOWS_MOUNTS = auto()


def interest_of(pod: Obj, kubelet_pods: Path) -> Interest | None:
    """Return how a pod relies on the layout. A CSI driver does not: it is given its paths. Pure."""
    spec = pod["spec"]
    paths = host_paths(spec)
    if not paths or is_driver_pod(pod, kubelet_pods.parent):
        return None
    if any(path in (kubelet_pods, kubelet_pods.parent) for path in paths.values()):
        return Interest.READS_VOLUMES
    following = {
        mount["name"]
        for container in spec["containers"]
        for mount in container.get("volumeMounts") or ()
        if mount.get("mountPropagation") == "HostToContainer"
    }
    if any(kubelet_pods.is_relative_to(path) for name, path in paths.items() if name in following):
        return Interest.FOLLOWS_MOUNTS
    return None


def is_mount(volume: PodVolume) -> bool:
    """Return whether a volume keeps no files on the disk of its target. Pure."""
    if volume.source == "emptyDir":
        return (volume.spec.get("emptyDir") or {}).get("medium") == "Memory"
    return volume.use is not None or volume.source in MOUNTED_SOURCES


def kubelet_name(volume: PodVolume) -> str:
    """Return a volume's path below its plugin's directory under a kubelet. Pure."""
    name: str = volume.use.name if volume.use else volume.spec["name"]
    return f"{name}/mount" if volume.backing.get("csi") else name


@dataclass(slots=True)
class _Pod:
    pod: Obj
    directory: Path
    """In the data directory."""
    is_provided: bool = False
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    settled: asyncio.Event = field(default_factory=asyncio.Event)


class KubeletLayout:
    """The layout of one node. A failure to provide it is an Event, and keeps no pod from starting."""

    def __init__(
        self,
        data_dir: Path,
        broker: VolumeBroker | None,
        volumes_of: Callable[[str], PodVolumes | None],
        record_event: Callable[[Obj, str, str, str], None],
    ) -> None:
        self._own_pods = data_dir / "pods"
        self._owner = broker if isinstance(broker, KubeletDirectoryOwner) else None
        self._volumes_of = volumes_of
        self._record_event = record_event
        self._pods: dict[str, _Pod] = {}
        self._interests: dict[str, Interest] = {}

    async def add(self, pod: Obj) -> None:
        """Include a pod, before its volumes are published. A reader then finds those of all other pods."""
        uid = pod["metadata"]["uid"]
        if self._owner is None or uid in self._pods:
            return
        entry = self._pods[uid] = _Pod(pod, self._own_pods / uid)
        kubelet_pods = self._owner.pods_directory()
        interest = interest_of(pod, kubelet_pods)
        recorded = kubelet_paths.recorded(entry.directory)
        if not (interest or recorded or self._interests):
            return
        # Also for a recorded pod: after a reboot, the claim's mount would hide the volumes that were mounted before it.
        if problem := await _problem_of(self._owner.claim_pods_directory()):
            if interest is Interest.READS_VOLUMES:
                self._record_event(pod, "Warning", REASON, problem)
            if recorded and not recorded.exists():
                await self._change(entry, kubelet_paths.remove)
        elif interest:
            self._interests[uid] = interest
            await every(*(self._provide(other, kubelet_pods) for other in list(self._pods.values())))
            if interest is Interest.READS_VOLUMES:
                await self._wait_for_others(uid)
        else:
            await self._provide(entry, kubelet_pods)

    def place_volume(self, volumes: PodVolumes, volume: PodVolume) -> None:
        """Choose where a volume is mounted, before its target's parent is created. Raises OSError."""
        if self._owner is not None and _belongs_there(volumes, volume):
            kubelet_paths.place(self._own_pods / volumes.pod["metadata"]["uid"], volume.target.parent)

    def place_subpaths(self, uid: str) -> None:
        """Choose where a pod's subPaths are mounted. Raises OSError."""
        if self._owner is not None:
            kubelet_paths.place(self._own_pods / uid, self._own_pods / uid / SUBPATHS)

    async def settle(self, volumes: PodVolumes, *, has_new: bool) -> None:
        """Complete the layout of a pod whose volumes are all published. Its worker calls this between its starts."""
        entry = self._pods.get(volumes.pod["metadata"]["uid"])
        if entry is None or not entry.is_provided or (entry.settled.is_set() and not has_new):
            return
        own = [volume for volume in volumes.volumes.values() if _is_at_target(volume)]
        folders = {volume.target.parent for volume in own}
        for folder in (*sorted(folders), entry.directory / SUBPATHS):
            await self._change(entry, kubelet_paths.move, folder)
        if Interest.READS_VOLUMES in self._interests.values():
            for volume in own:
                await self._change(entry, kubelet_paths.show, volume.target, kubelet_name(volume))
        entry.settled.set()

    async def forget(self, uid: str) -> None:
        """Exclude a pod, and wait for a change of its directory that is in progress."""
        self._interests.pop(uid, None)
        if entry := self._pods.pop(uid, None):
            async with entry.lock:
                entry.settled.set()

    async def hide(self, uid: str) -> None:
        """Remove a pod's second mounts, before its volumes are unpublished. Raises OSError while a reader uses one."""
        if kubelet_paths.recorded(self._own_pods / uid):
            await in_own_thread(kubelet_paths.hide, self._own_pods / uid)

    async def remove(self, uid: str) -> None:
        """Remove a pod's directory, after its volumes were unpublished. Raises VolumeDriverError."""
        try:
            if kubelet_paths.recorded(self._own_pods / uid):
                await in_own_thread(kubelet_paths.remove, self._own_pods / uid)
        except OSError as error:
            raise VolumeDriverError(str(error), reason="FailedUnMount") from error

    async def _provide(self, entry: _Pod, kubelet_pods: Path) -> None:
        await self._change(entry, kubelet_paths.create, kubelet_pods)
        entry.is_provided = True
        entry.settled.clear()
        if volumes := self._volumes_of(entry.directory.name):
            volumes.wake()

    async def _wait_for_others(self, reader: str) -> None:
        """Wait for the running pods. A reader without mount propagation sees only what is there at its start."""
        with suppress(TimeoutError):
            async with asyncio.timeout(TIMEOUT_SECONDS):
                for uid, entry in list(self._pods.items()):
                    volumes = self._volumes_of(uid)
                    if uid != reader and volumes is not None and volumes.ready:
                        await entry.settled.wait()

    async def _change(self, entry: _Pod, change: Callable[..., None], *arguments: object) -> None:
        async with entry.lock:
            if self._pods.get(entry.directory.name) is not entry:
                return
            problem = await _problem_of(in_own_thread(change, entry.directory, *arguments))
        if problem:
            self._record_event(entry.pod, "Warning", REASON, f"Add-ons cannot find this pod's volumes: {problem}")


def _belongs_there(volumes: PodVolumes, volume: PodVolume) -> bool:
    """Return whether the folder of a volume's driver has only mounts. A broker chooses its own paths."""
    neighbours = [other for other in volumes.volumes.values() if other.driver is volume.driver]
    return all(map(is_mount, neighbours)) and not isinstance(volume.driver, VolumeBroker)


def _is_at_target(volume: PodVolume) -> bool:
    published = volume.published
    return published is not None and published.path == str(volume.target) and not published.is_device


async def _problem_of(work: Awaitable[None]) -> str:
    """Do the work, and return why it failed, or ''."""
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            await work
    except (VolumeDriverError, OSError) as error:
        return str(error) or "timed out"
    return ""
