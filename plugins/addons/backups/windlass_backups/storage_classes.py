"""What changes when a claim's data goes into another StorageClass. Pure."""

from collections.abc import Collection

from windlass import ObjView
from windlass_kinds.objects.local_storage import LOCAL_PROVISIONERS

RCLONE_SCHEMES = ("s3:", "sftp:", "webdav:", "webdavs:")


def is_local_class(storage_class: ObjView) -> bool:
    """Return whether a class is known to keep each volume on one node."""
    return storage_class.get("provisioner") in LOCAL_PROVISIONERS


def access_modes_in(storage_class: ObjView, modes: Collection[str]) -> list[str]:
    """Return the access modes that a class can provide. The pods of one node can still share a local volume."""
    is_for_several_nodes = "ReadWriteMany" in modes or "ReadOnlyMany" in modes
    return ["ReadWriteOnce"] if is_for_several_nodes and is_local_class(storage_class) else list(modes)


def is_rclone_volume(volume: ObjView) -> bool:
    """Return whether a PersistentVolume is on S3, SFTP or WebDAV."""
    return _url_of(volume).startswith(RCLONE_SCHEMES)


def _url_of(volume: ObjView) -> str:
    source = volume["spec"].get("csi") or {}
    is_remote = source.get("driver") == "remote.windlass.dev"
    return str((source.get("volumeAttributes") or {}).get("url", "")) if is_remote else ""
