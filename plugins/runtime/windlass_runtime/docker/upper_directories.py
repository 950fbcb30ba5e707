"""Finds the directories of a container's own files, if Docker uses overlayfs and shares this process's files.

The classic store `overlay2` reports it. With the containerd image store, containerd is queried.
"""

import os
import posixpath
import re
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass import RuntimeDriverError
from windlass_runtime.docker.image_store import CONTAINERD_STORE, QUERY_SECONDS, containerd_socket, snapshotter_root


def reported_upper(attrs: Mapping[str, Any]) -> str:
    """Return the directory that a container's inspect result has, or ''."""
    return str(((attrs.get("GraphDriver") or {}).get("Data") or {}).get("UpperDir", ""))


def are_reachable(info: Mapping[str, Any]) -> bool:
    """Return whether this process can find and move the layers of the daemon with this `/info`. Blocks."""
    root = ""
    if info.get("Driver") == "overlay2":
        root = f"{info.get('DockerRootDir')}/overlay2"
    elif info.get("Driver") == "overlayfs" and CONTAINERD_STORE in (info.get("DriverStatus") or ()):
        root = snapshotter_root(containerd_socket(info), "overlayfs")
    return bool(root) and os.access(root, os.W_OK)


def upper_of(attrs: Mapping[str, Any], info: Mapping[str, Any]) -> Path:
    """Return a container's directory. Blocks. Raises RuntimeDriverError."""
    return Path(reported_upper(attrs) or _from_containerd(attrs["Id"], info))


def declared_volumes_of(attrs: Mapping[str, Any]) -> dict[str, Path]:
    """Return the directories that Docker has created for the image's `VOLUME`s, by their paths in the container."""
    # A volume that the pod mounts is the user's, even if it is an anonymous one.
    requested = {posixpath.normpath(mount["Target"]) for mount in attrs["HostConfig"].get("Mounts") or ()}
    directories = {}
    for mount in attrs.get("Mounts") or ():
        path = posixpath.normpath(mount["Destination"])
        if mount["Type"] == "volume" and mount.get("Driver") == "local" and mount["Source"] and path not in requested:
            directories[path] = Path(mount["Source"])
    return directories


def _from_containerd(container_id: str, info: Mapping[str, Any]) -> str:
    namespace = ((info.get("Containerd") or {}).get("Namespaces") or {}).get("Containers") or "moby"
    command = ["ctr", f"--address={containerd_socket(info)}", f"--namespace={namespace}", "snapshots"]
    command += ["--snapshotter=overlayfs", "mounts", "/unused", container_id]  # it only prints a command
    failure = f"cannot find the writable layer of container {container_id[:12]}"
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=QUERY_SECONDS, check=False)  # noqa: S603
    except (OSError, subprocess.SubprocessError) as error:
        raise RuntimeDriverError(f"{failure}: {error}") from error
    found = re.search(r"upperdir=([^,\n]+)", done.stdout)
    if found is None:
        raise RuntimeDriverError(f"{failure}: {(done.stderr or done.stdout).strip()}")
    return found[1]
