"""What the unsent writes of its volumes mean for a pod whose containers have exited.

A cache does not know which pod has written a file. So a pod waits for all files of the volumes that it could write to,
and has lost those that were set aside since its start. `pods/UID/claims/.set-aside/PV` lists the older ones, if any.
"""

import asyncio
import json
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from windlass import Obj
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.node_workers import is_holder_pod
from windlass_hostagent.pod_fields import declared_containers
from windlass_hostagent.pods.volumes.unsent.condition import listed
from windlass_hostagent.pods.volumes.unsent.tracker import TrackedVolume, UnsentTracker
from windlass_hostagent.pods.volumes.uses import CLAIMS, Use, VolumeUses
from windlass_kinds.rules.claimed_volumes import claim_of

OLDER = ".set-aside"


class Uploads(NamedTuple):
    """`awaited` describes a pod's files that wait, and `lost` those that were set aside. Each is '' without any."""

    awaited: str = ""
    lost: str = ""
    is_published: bool = True
    """Whether the claims show the files that wait."""


def writable_claims(pod: Obj) -> list[str]:
    """Return the names of a pod's volumes that are claims, unless it only reads them. Pure."""
    if is_holder_pod(pod):  # its node worker checks what it writes, and a backup must not wait for another pod's files
        return []
    spec = pod["spec"]
    containers = [*declared_containers(spec), *(spec.get("ephemeralContainers") or ())]
    mounts = [mount for container in containers for mount in container.get("volumeMounts") or ()]
    read = {mount["name"] for mount in mounts if mount.get("readOnly")}
    written = {mount["name"] for mount in mounts if not mount.get("readOnly")}
    return [
        volume["name"]
        for volume in spec.get("volumes") or ()
        if claim_of(pod, volume)
        and not (volume.get("persistentVolumeClaim") or {}).get("readOnly")
        and volume["name"] not in read - written
    ]


class PodUploads:
    """Relates the tracked volumes of a node to its pods."""

    def __init__(self, data_dir: Path, uses: VolumeUses, tracker: UnsentTracker) -> None:
        self._pods = data_dir / "pods"
        self._uses = uses
        self._tracker = tracker

    async def before_start(self, pod: Obj, use: Use) -> None:
        """Record the files that were set aside before a pod could write to a volume. Raises OSError."""
        volume = await self._tracker.check(use.name)
        if volume is not None and volume.unsent.set_aside:
            older = json.dumps(list(volume.unsent.set_aside))
            await asyncio.to_thread(write_atomically, self._older_path(pod, use), older, sync=True)

    async def at_end(self, pod: Obj, names: Sequence[str], wake: Callable[[], None]) -> Uploads:
        """Query the named volumes of a pod, and update their claims. If files wait, `wake` is called at a change."""
        if await self._tracker.is_idle():
            return Uploads()
        uid = pod["metadata"]["uid"]
        awaited = []
        lost = []
        is_published = True
        for name in names:
            use = await self._uses.recorded(uid, name)
            volume = await self._tracker.check(use.name) if use else None
            if volume is None or volume.report is None:
                continue
            claim = volume.publisher.claim["name"]
            if volume.is_waiting:
                volume.waiters[uid] = wake
                awaited.append(f"Claim {claim}: {volume.report.message}")
                is_published = is_published and volume.is_published
            paths = await self._newly_set_aside(pod, volume)
            if paths:
                lost.append(f"The node has set aside {listed(paths)} of claim {claim}, and will never upload them.")
        return Uploads(" ".join(awaited), " ".join(lost), is_published)

    async def _newly_set_aside(self, pod: Obj, volume: TrackedVolume) -> list[str]:
        paths = Counter(volume.unsent.set_aside)
        if paths:
            older = await asyncio.to_thread(read_or_empty, self._older_path(pod, volume.use))
            paths.subtract(json.loads(older or "[]"))
        return list(paths.elements())

    def _older_path(self, pod: Obj, use: Use) -> Path:
        uid: str = pod["metadata"]["uid"]
        return self._pods / uid / CLAIMS / OLDER / use.name
