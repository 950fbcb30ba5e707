"""Replaces the mounts of a FUSE process that has exited, in the node and in its running containers."""

import os
import re
from contextlib import suppress
from typing import NamedTuple

from windlass_storage.remote.worker import kernel


class _Mount(NamedTuple):
    id: str
    parent: str
    device: str
    root: str
    path: str
    options: str
    source: str


def reconnect(source: str, staging: str) -> bool:
    """Replace the dead mounts named `source` by the live one at `staging`. Return whether no container keeps one.

    Any namespace can have copies of the node's own mounts, such as a monitor's view of the host. No pod uses those.
    """
    live = [
        mount.device
        for mount in mounts_of("self")
        if mount.source == source and mount.path == os.path.realpath(staging)
    ]
    node_paths = tuple(mount.path for mount in mounts_of("self") if mount.source == source)
    seen: set[int] = set()
    is_complete = True
    for process in ("self", *filter(str.isdigit, os.listdir("/proc"))):
        with suppress(OSError), open(f"/proc/{process}/ns/mnt", "rb") as namespace:  # the process may have exited
            identity = os.fstat(namespace.fileno()).st_ino
            if identity in seen:
                continue
            table = mounts_of(process)
            seen.add(identity)
            parents = {mount.parent for mount in table}
            for dead in (mount for mount in table if mount.source == source and mount.device not in live):
                # A volume that is mounted inside this one would be lost.
                if dead.id not in parents and _replace(dead, staging, process, namespace.fileno()):
                    continue
                is_copy = process != "self" and dead.path.endswith(node_paths)
                if not is_copy and dead in mounts_of(process):  # the container may have exited meanwhile
                    is_complete = False
    return is_complete


def _replace(dead: _Mount, staging: str, process: str, namespace: int) -> bool:
    flags = kernel.MS_REMOUNT | kernel.MS_BIND | kernel.MS_NOSUID | kernel.MS_NODEV | kernel.MS_RDONLY
    try:
        root = os.open(f"/proc/{process}/root", os.O_PATH)
        with kernel.mount_namespace():  # so that a read-only mount is never writable in the container
            if "ro" in dead.options.split(","):
                kernel.mount("none", staging, flags)
            clone = kernel.clone_mount(staging + dead.root)
        with kernel.mount_namespace(namespace):
            os.fchdir(root)
            os.chroot(".")
            kernel.detach(dead.path)
            kernel.attach(clone, dead.path)
    except OSError:
        return False
    return True


def mounts_of(process: str) -> list[_Mount]:
    """Return a process's mount table."""
    found = []
    with open(f"/proc/{process}/mountinfo", encoding="utf-8", errors="surrogateescape", newline="\n") as table:
        for line in table:
            before, _, after = line.partition(" - ")
            fields = [*before.split(" ")[:6], after.split(" ")[1]]
            found.append(_Mount(*(re.sub(r"\\(\d{3})", lambda code: chr(int(code[1], 8)), field) for field in fields)))
    return found
