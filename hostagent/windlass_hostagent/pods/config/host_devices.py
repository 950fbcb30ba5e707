"""Turns the hostPath mounts that a pod's annotation names into devices, which a container can open without privileges.

Only a hostPath volume below /dev qualifies, so a policy that forbids such a volume also forbids the device.
"""

import re
from collections.abc import Sequence
from pathlib import Path, PurePosixPath

from windlass import Obj, RuntimeDriverError
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import HOST_DEVICES
from windlass.plugin.interfaces.runtime import Device, Mount

_ENTRY = re.compile(r"[^=]+=(/.*):([rwm]{1,3})")


def host_devices(pod: Obj, container: Obj, mounts: Sequence[Mount]) -> tuple[list[Mount], list[Device]]:
    """Return a container's remaining mounts, and the devices that replace the others. Raises RuntimeDriverError."""
    devices: list[Device] = []
    for entry in annotations_of(pod).get(HOST_DEVICES, "").split():
        parsed = _ENTRY.fullmatch(entry)
        if not parsed:
            raise _error(f"{HOST_DEVICES}: {entry!r} is not CONTAINER=MOUNT_PATH:PERMISSIONS")
        if entry.partition("=")[0] == container["name"]:
            target, permissions = parsed.groups()
            devices += _devices_at(_host_path(pod, container, target), target, permissions)
            mounts = [mount for mount in mounts if mount.container_path != target]
    return list(mounts), devices


def _host_path(pod: Obj, container: Obj, target: str) -> Path:
    sources = {volume["name"]: volume.get("hostPath") for volume in pod["spec"].get("volumes") or ()}
    for mount in container.get("volumeMounts") or ():
        is_restricted = any(map(mount.get, ("readOnly", "subPath", "subPathExpr")))
        if mount["mountPath"] == target:
            source = sources.get(mount["name"])
            if source and not is_restricted:
                return Path(source["path"]).resolve()
    raise _error(f"{HOST_DEVICES}: {target} is not a writable mount of a whole hostPath volume")


def _devices_at(source: Path, target: str, permissions: str) -> list[Device]:
    """Return a device, or those in a directory such as /dev/dri. A link in there could lead to any other device."""
    paths = [source, *sorted(source.rglob("*"))] if source.is_relative_to("/dev") else []
    devices = [
        Device(str(path), str(PurePosixPath(target, path.relative_to(source))), permissions)
        for path in paths
        if not path.is_symlink() and (path.is_char_device() or path.is_block_device())
    ]
    if not devices:
        raise _error(f"the node has no device at {source}; load its kernel module, or correct the path")
    return devices


def _error(message: str) -> RuntimeDriverError:
    return RuntimeDriverError(message, reason="CreateContainerConfigError")
