"""Decides which mounts the runtime gives an SELinux label.

A new label is permanent, and can lock the host's own services out of their files. So only storage that exists for pods
is labelled by default. Unlike on a kubelet, that excludes a `local` PersistentVolume of an existing directory.
"""

import os

from windlass import Obj, RuntimeDriverError
from windlass.objects import annotations_of
from windlass.plugin.hostfs.mounts import mount_points
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.procfs import has_procfs
from windlass_hostagent.pods.config.docker_defaults import has_docker_defaults
from windlass_hostagent.pods.volumes.records import PodVolume
from windlass_hostagent.pods.volumes.translate import CONFIG_ERROR, PROJECTED

RELABEL = "windlass.dev/selinux-relabel"


async def relabel_mode(pod: Obj, volume: PodVolume, path: str) -> str:
    """Return `Mount.selinux_relabel` for a volume that is published at a path.

    Raises RuntimeDriverError and OSError.
    """
    requested = requested_modes(pod).get(volume.spec["name"], "")
    if volume.source == "hostPath":
        return requested
    if volume.source == "emptyDir" or volume.source in PROJECTED:
        return "private"
    # The annotation does not extend this, because the owner of a claim does not own the host path behind it.
    is_own_directory = volume.is_provisioned and "local" in volume.backing
    if not (is_own_directory or "csi" in volume.backing):
        return ""
    if not await in_own_thread(_stores_labels, path):
        return ""
    return requested or ("shared" if has_docker_defaults(pod) else "private")


def requested_modes(pod: Obj) -> dict[str, str]:
    """Return the annotation's modes by volume. If a volume has both, it is shared. Raises RuntimeDriverError."""
    names = {volume["name"] for volume in pod["spec"].get("volumes") or ()}
    modes: dict[str, str] = {}
    for entry in annotations_of(pod).get(RELABEL, "").split():
        name, _, mode = entry.partition("=")
        if name not in names or mode not in ("private", "shared"):
            message = f"{RELABEL}: {entry!r} is not VOLUME=private or VOLUME=shared, with a volume of this pod"
            raise RuntimeDriverError(message, reason=CONFIG_ERROR)
        if modes.get(name) != "shared":
            modes[name] = mode
    return modes


def _stores_labels(path: str) -> bool:
    """Return whether a path is a writable mount of a file system that has a label for each file. Blocks."""
    if not has_procfs():
        return False
    labelled = {point.path for point in mount_points(containing=",seclabel")}
    if not labelled or os.path.realpath(path) not in labelled:
        return False
    return not os.statvfs(path).f_flag & os.ST_RDONLY
