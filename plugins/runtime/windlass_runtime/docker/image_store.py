"""Finds the directory in which a Docker daemon keeps its images.

With the containerd image store, the default since Docker 29, that is containerd's directory and not `data-root`. It is
often on another disk. Docker does not report it, so containerd is queried.
"""

import re
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass.logs import get_logger

CONTAINERD_STORE = ["driver-type", "io.containerd.snapshotter.v1"]
SYSTEM_SOCKET = Path("/run/containerd/containerd.sock")
SYSTEM_ROOT = Path("/var/lib/containerd")
QUERY_SECONDS = 10
log = get_logger(__name__)


def image_directory(info: Mapping[str, Any]) -> str:
    """Return a path on the file system of the images and writable layers, given the daemon's `/info`. Blocks."""
    data_root = str(info.get("DockerRootDir") or "")
    if CONTAINERD_STORE not in (info.get("DriverStatus") or ()):
        return data_root
    socket = containerd_socket(info)
    if found := snapshotter_root(socket, str(info.get("Driver"))):
        return found
    # A containerd that dockerd starts itself is in `data-root`.
    is_system = socket.resolve() == SYSTEM_SOCKET.resolve() and SYSTEM_ROOT.is_dir()
    assumed = str(SYSTEM_ROOT) if is_system else data_root
    log.warning("image_directory_assumed", directory=assumed, containerd=str(socket))
    return assumed


def containerd_socket(info: Mapping[str, Any]) -> Path:
    """Return the address of a daemon's containerd, which Docker reports since 27."""
    return Path((info.get("Containerd") or {}).get("Address") or SYSTEM_SOCKET)


def snapshotter_root(socket: Path, snapshotter: str) -> str:
    """Return the directory that a snapshotter reports, or ''. The query needs the program `ctr`, and usually root."""
    selector = f'type=="{CONTAINERD_STORE[1]}",id=="{snapshotter}"'
    command = ["ctr", f"--address={socket}", "plugins", "list", "--detailed", selector]
    try:
        if not socket.exists():  # ctr would wait for it
            return ""
        listing = subprocess.run(command, capture_output=True, text=True, timeout=QUERY_SECONDS, check=True).stdout  # noqa: S603
    except (OSError, subprocess.SubprocessError) as error:
        log.info("containerd_not_queried", containerd=str(socket), error=str(error))
        return ""
    found = re.search(r"^\s+root\s+(/.*?)\s*$", listing, re.MULTILINE)
    return found[1] if found else ""
