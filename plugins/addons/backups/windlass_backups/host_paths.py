"""The paths of a node that a pod mounts, and the Secrets that have copies of them. Pure."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import PurePosixPath

from windlass import Obj, ObjView
from windlass.objects import annotations_of

SPARE_VOLUMES = "windlass.dev/spare-volumes"
"""Annotation of a pod: a list of `ARCHIVE=TARGET`.

While the path of the read-only hostPath volume `TARGET` is missing, the node mounts the member `files` of the tar.gz in
the secret volume `ARCHIVE`.
"""
SAVED_PATHS = "windlass.dev/saved-paths"
"""Annotation of a workload: by path, a Secret like that of a spare copy, which only a restore gives to the pods."""
SYSTEM_PATHS = ("/dev", "/proc", "/sys", "/run", "/var/run", "/var/lib/kubelet", "/lib/modules", "/etc/localtime")
"""A node's own state, which no application would restore."""
SYSTEM_INPUTS = ("/etc/timezone", "/etc/machine-id", "/etc/ssl/certs", "/var/log", "/var/lib/docker", "/")
"""The same, for a pod that only reads one of these."""


@dataclass(frozen=True, slots=True)
class HostPath:
    """A mounted hostPath volume. `copy` is the name of a Secret, which may be missing or empty, or ''."""

    volume: str
    path: str
    type: str
    is_writable: bool
    copy: str

    @property
    def has_data(self) -> bool:
        """Whether it has an application's files, which another machine lacks."""
        return not is_system_path(self.path) and (self.is_writable or self.path not in SYSTEM_INPUTS)


def is_system_path(path: str) -> bool:
    """Return whether a path means the same on every node."""
    return any(map(PurePosixPath(path).is_relative_to, SYSTEM_PATHS))


def template_of(obj: Obj) -> Obj:
    """Return a workload's pod template, or a pod itself."""
    job = obj["spec"].get("jobTemplate", obj)
    template: Obj = job["spec"].get("template", job)
    return template


def mounts_of(spec: ObjView) -> list[Obj]:
    """Return the mounts of all containers."""
    containers = (*(spec.get("containers") or ()), *(spec.get("initContainers") or ()))
    return [mount for container in containers for mount in container.get("volumeMounts") or ()]


def spares_of(template: ObjView) -> dict[str, str]:
    """Return the volume with the spare copy of each volume."""
    pairs = (pair.partition("=") for pair in annotations_of(template).get(SPARE_VOLUMES, "").split())
    return {target: archive for archive, _, target in pairs}


def host_paths(template: ObjView, workload: ObjView) -> Iterator[HostPath]:
    """Yield the host paths in one of a workload's templates."""
    volumes = {volume["name"]: volume for volume in template["spec"].get("volumes") or ()}
    for name, volume in volumes.items():
        source = volume.get("hostPath")
        mounts = [mount for mount in mounts_of(template["spec"]) if mount["name"] == name] if source else []
        if not mounts:
            continue
        is_writable = not all(mount.get("readOnly") for mount in mounts)
        is_whole = not any(mount.get("subPath") or mount.get("subPathExpr") for mount in mounts)
        copy = ""
        if is_whole and not is_writable:  # the node mounts no other copy
            spare = volumes.get(spares_of(template).get(name), {}).get("secret") or {}
            copy = spare.get("secretName") or _saved_copy(workload, source["path"])
        yield HostPath(name, source["path"], source.get("type") or "", is_writable, copy)


def _saved_copy(workload: ObjView, path: str) -> str:
    try:
        return str(json.loads(annotations_of(workload)[SAVED_PATHS])[path])
    except LookupError, TypeError, ValueError:  # any tenant can write it
        return ""
