"""A nearly empty mount namespace, from which containers copy theirs. Standard library only.

A new mount namespace is a copy of the current one, and the host's has at least two mounts for every pod. Copying and
then discarding them would make each start slower than the one before.
"""

import os
import socket
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass_runtime.linux import syscalls as sys_

KERNEL_TREES = ("/proc", "/sys", "/dev")
CONTAINER = "/container"
LAYERS = "/layers"
SHM = "/shm"
Config = Mapping[str, Any]


def create() -> int | None:
    """Return a descriptor of a new template. Return None if that fails: containers then copy the host's namespace."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    if os.fork() == 0:
        try:
            _build()
            socket.send_fds(theirs, [b"N"], [os.open("/proc/self/ns/mnt", os.O_RDONLY)])
        finally:
            os._exit(0)
    theirs.close()
    with ours:
        _, descriptors, _, _ = socket.recv_fds(ours, 1, 1)
    if not descriptors:
        return None
    os.set_inheritable(descriptors[0], False)
    return descriptors[0]


def _build() -> None:
    """Enter a namespace that has only the kernel's file systems, and so keeps none of the host's disks busy."""
    sys_.unshare(sys_.CLONE_NEWNS)
    sys_.mount("none", "/", flags=sys_.MS_REC | sys_.MS_SLAVE)
    trees = {path: sys_.clone_mount(path) for path in KERNEL_TREES}
    sys_.mount("tmpfs", "/sys", "tmpfs", data="mode=700,size=16k")  # any directory can hold the new root
    os.chdir("/sys")
    for path in (*KERNEL_TREES, CONTAINER, LAYERS, SHM):
        Path(f".{path}").mkdir()
    for path, tree in trees.items():
        _attach(tree, f".{path}")
    sys_.pivot_root()


def unshare(template: int | None, directory: Path, config: Config) -> tuple[Path, Config]:
    """Enter a private mount namespace, and return the container's directory and record with their paths there.

    This closes the template's descriptor.
    """
    if template is not None and _is_sufficient_for(config):
        directory, config = _enter_copy(template, directory, config)
    else:
        sys_.unshare(sys_.CLONE_NEWNS)
    # Copied mounts are still peers of the host's, which would receive all of the container's.
    sys_.mount("none", "/", flags=sys_.MS_REC | sys_.MS_PRIVATE)
    if template is not None:
        os.close(template)
    return directory, config


def _is_sufficient_for(config: Config) -> bool:
    """Return whether a container's file system can be built without the rest of the host's.

    Hooks run the host's programs, a device may have any path, and the image `host` is the host's root.
    """
    has_hooks = (config.get("cdi") or {}).get("hooks")
    return not (has_hooks or config.get("devices") or config["lower"] == "/")


def _enter_copy(template: int, directory: Path, config: Config) -> tuple[Path, Config]:
    """Enter a copy of the template, and mount the directories of the host that the container is built from."""
    sources = {CONTAINER: str(directory)}
    moved = {**config, "layers_dir": LAYERS}
    if config["lower"].startswith("/"):  # an image that is one directory
        sources[LAYERS] = config["lower"]
        moved["lower"] = LAYERS
    else:
        sources[LAYERS] = config["layers_dir"]
    if config.get("shm"):
        sources[SHM] = config["shm"]
        moved["shm"] = SHM
    clones = {target: sys_.clone_mount(source, recursive=False) for target, source in sources.items()}
    sys_.enter(template, sys_.CLONE_NEWNS)
    sys_.unshare(sys_.CLONE_NEWNS)
    for target, clone in clones.items():
        _attach(clone, target)
    return Path(CONTAINER), moved


def _attach(clone: int, path: str) -> None:
    with sys_.opened(path, os.O_PATH) as place:
        sys_.attach_mount(clone, place, path)
    os.close(clone)
