"""Decides whether a Docker container shares a service's data. The node and a rehearsal both ask that.

Mounts are compared by inode. That covers links, a bind mount of a volume's directory, and volumes with `driver_opts`,
which Docker has mounted while a container uses them.
"""

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from windlass import Obj
from windlass.objects import annotations_of
from windlass_compose.markers import SHARES_DATA_WITH

NODE_LABEL = "windlass.dev/node"
"""The runtime `docker` sets it on all its containers."""


@dataclass(frozen=True, slots=True)
class Mount:
    """A writable mount."""

    source: PurePosixPath
    target: PurePosixPath


@dataclass(frozen=True, slots=True)
class Writer:
    """A container with writable mounts. `service` is '' if it is not a Compose service."""

    name: str
    service: str
    image: str
    image_id: str
    mounts: Sequence[Mount]


@dataclass(frozen=True, slots=True)
class Sharing:
    """Another container that can write to the data at `target`. A second writer may be a copy of the service."""

    name: str
    target: str
    is_second_writer: bool

    def __str__(self) -> str:
        return f"the Docker container {self.name} can write to the data in {self.target}"


def sharing_of(own: Writer, other: Writer, *, only_second_writers: bool = False) -> Sharing | None:
    """Return how another container shares a service's data, or None. Blocks."""
    is_same_program = (
        own.image_id == other.image_id
        or _image_name(own.image) == _image_name(other.image)
        or _service_name(own.service) == _service_name(other.service)
    )
    found = None
    for ours in own.mounts:
        for theirs in other.mounts:
            # Different Compose services often share a directory at the same path, such as /downloads.
            is_second_writer = is_same_program or (not other.service and ours.target == theirs.target)
            if only_second_writers and not is_second_writer:
                continue  # an unrelated container's file server may be down
            is_nested = is_same_program and (_contains(ours, theirs) or _contains(theirs, ours))
            if is_nested or _is_same(ours.source, theirs.source):
                found = Sharing(other.name, str(ours.target), is_second_writer)
                if is_second_writer:
                    return found
    return found


def _contains(outer: Mount, inner: Mount) -> bool:
    """Return whether the mount of a parent directory shows the same files at the same path."""
    if not inner.target.is_relative_to(outer.target):
        return False
    return _is_same(outer.source / inner.target.relative_to(outer.target), inner.source)


def _is_same(first: PurePosixPath, second: PurePosixPath) -> bool:
    try:
        return os.path.samefile(first, second)  # noqa: PTH121
    except OSError:
        return False


def _image_name(image: str) -> str:
    """Return the name without the registry, the publisher and the version."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def _service_name(service: str) -> str:
    """Return what a service's name in the file has in common with its name in a pod."""
    return re.sub(r"--[0-9a-f]+$|[^a-z0-9]", "", service.lower())


def allowed_names(pod: Obj) -> list[str]:
    """Return the patterns for the containers with which a service shares its data on purpose."""
    return annotations_of(pod).get(SHARES_DATA_WITH, "").replace(",", " ").split()


def writer_of(found: Obj) -> Writer:
    """Read the result of inspecting a container."""
    requested = found["HostConfig"].get("Mounts") or ()
    subpaths = {
        PurePosixPath(request["Target"]): (request.get("VolumeOptions") or {}).get("Subpath", "")
        for request in requested
    }
    mounts = []
    for mount in found["Mounts"]:
        target = PurePosixPath(mount["Destination"])
        if mount["RW"] and mount.get("Source"):
            mounts.append(Mount(PurePosixPath(mount["Source"], subpaths.get(target, "")), target))
    service = (found["Config"].get("Labels") or {}).get("com.docker.compose.service", "")
    return Writer(found["Name"].removeprefix("/"), service, found["Config"]["Image"], found["Image"], mounts)
