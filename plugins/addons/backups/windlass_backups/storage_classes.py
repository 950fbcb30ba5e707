"""What changes when a claim's data goes into another StorageClass. Pure."""

from collections.abc import Collection

from windlass import ObjView
from windlass_kinds.objects.local_storage import LOCAL_PROVISIONERS


def is_local_class(storage_class: ObjView) -> bool:
    """Return whether a class is known to keep each volume on one node."""
    return storage_class.get("provisioner") in LOCAL_PROVISIONERS


def access_modes_in(storage_class: ObjView, modes: Collection[str]) -> list[str]:
    """Return the access modes that a class can provide. The pods of one node can still share a local volume."""
    is_for_several_nodes = "ReadWriteMany" in modes or "ReadOnlyMany" in modes
    return ["ReadWriteOnce"] if is_for_several_nodes and is_local_class(storage_class) else list(modes)


def loses_file_modes(storage_class: ObjView) -> bool:
    """Return whether rclone mounts a class's volumes, which then have no owners or modes."""
    url = str((storage_class.get("parameters") or {}).get("url", ""))
    return storage_class.get("provisioner") == "windlass.dev/remote" and not url.startswith(("/", "nfs:"))
