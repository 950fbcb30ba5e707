"""Which mounts of a service have data that another writer could damage. Pure."""

from windlass import Obj, ObjView
from windlass.objects import labels_of
from windlass_compose.host_paths import is_system_path
from windlass_compose.markers import PROJECT_LABEL


def data_mounts(pod: ObjView, container: ObjView) -> list[Obj]:
    """Return a container's writable mounts of claims, NFS exports and the node's files."""
    lasting = {volume["name"] for volume in pod["spec"].get("volumes") or () if _has_data(volume)}
    mounts = container.get("volumeMounts") or ()
    return [mount for mount in mounts if mount["name"] in lasting and not mount.get("readOnly")]


def writes_data(pod: ObjView) -> bool:
    """Return whether a pod belongs to a project, and has such a mount."""
    return PROJECT_LABEL in labels_of(pod) and any(
        data_mounts(pod, container) for container in pod["spec"]["containers"]
    )


def _has_data(volume: Obj) -> bool:
    if "hostPath" in volume:
        return not is_system_path(volume["hostPath"]["path"])
    return "persistentVolumeClaim" in volume or "nfs" in volume
