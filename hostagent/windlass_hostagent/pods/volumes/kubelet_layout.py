"""Provides the kubelet's layout of pods' volumes while an add-on on this node relies on it.

A backup agent reads volumes at `/var/lib/kubelet/pods/UID/volumes/*/NAME`. A monitor of the node's file systems skips
only the mounts in that directory. Without such a pod, the node leaves the directory alone: it may belong to a kubelet.

With one, every pod gets a directory there, and new pods' mounts are created in it. A mount is never moved, because a
container may be starting with it. Earlier pods' volumes, and files on the node's disk, therefore stay in the data
directory, and get a second mount if a pod reads them. `kubelet_paths` has the paths.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path
from typing import Protocol, runtime_checkable

from windlass import Obj, VolumeDriverError
from windlass.aio import every
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.volume import VolumeBroker
from windlass_hostagent.pods.volumes import kubelet_paths
from windlass_hostagent.pods.volumes.records import SUBPATHS, PodVolume
from windlass_hostlib.kubelet import is_driver_pod

MOUNTED_SOURCES = ("downwardAPI", "nfs", "projected", "secret")
SHOW_SECONDS = 10.0
"""A file server that is down delays the start of a reader by this much."""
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
    paths = {
        volume["name"]: Path(volume["hostPath"]["path"])
        for volume in spec.get("volumes") or ()
        if volume.get("hostPath")
    }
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
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)


class KubeletLayout:
    """The layout of one node. A failure to provide it is an Event, and keeps no pod from starting."""

    def __init__(
        self,
        data_dir: Path,
        broker: VolumeBroker | None,
        volumes_of: Callable[[str], Sequence[PodVolume]],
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
        else:
            await self._provide(entry, kubelet_pods)

    def place_volume(self, uid: str, volume: PodVolume) -> None:
        """Choose where a volume is mounted, before its target's parent is created. Raises OSError."""
        if self._owner is None or isinstance(volume.driver, VolumeBroker):
            return
        if all(is_mount(other) for other in self._volumes_of(uid) if other.driver is volume.driver):
            kubelet_paths.move(self._own_pods / uid, volume.target.parent)

    def place_subpaths(self, uid: str) -> None:
        """Choose where a pod's subPaths are mounted. Raises OSError."""
        if self._owner is not None:
            kubelet_paths.move(self._own_pods / uid, self._own_pods / uid / SUBPATHS)

    async def show(self, uid: str, volume: PodVolume) -> None:
        """Make a published volume visible to the readers."""
        entry = self._pods.get(uid)
        published = volume.published
        if entry is None or published is None or Interest.READS_VOLUMES not in self._interests.values():
            return
        if published.path == str(volume.target) and not published.is_device:
            await self._change(entry, kubelet_paths.show, volume.target, kubelet_name(volume))

    async def forget(self, uid: str) -> None:
        """Exclude a pod, and wait for a change of its directory that is in progress."""
        self._interests.pop(uid, None)
        if entry := self._pods.pop(uid, None):
            async with entry.lock:
                pass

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
        uid = entry.directory.name
        await self._change(entry, kubelet_paths.create, kubelet_pods)
        for volume in self._volumes_of(uid):
            await self.show(uid, volume)

    async def _change(self, entry: _Pod, change: Callable[..., None], *arguments: object) -> None:
        async with entry.lock:
            if self._pods.get(entry.directory.name) is not entry:
                return
            problem = await _problem_of(in_own_thread(change, entry.directory, *arguments))
        if problem:
            self._record_event(entry.pod, "Warning", REASON, f"Add-ons cannot find this pod's volumes: {problem}")


async def _problem_of(work: Awaitable[None]) -> str:
    """Do the work, and return why it failed, or ''."""
    try:
        async with asyncio.timeout(SHOW_SECONDS):
            await work
    except (VolumeDriverError, OSError) as error:
        return str(error) or "timed out"
    return ""
