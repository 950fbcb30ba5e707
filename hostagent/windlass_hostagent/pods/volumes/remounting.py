"""Replaces a read-only directory in a running container. It needs Linux 5.12."""

import ctypes
import os
import stat
import struct
from contextlib import ExitStack
from pathlib import Path

from windlass.libc import checked, libc

# These calls have the same numbers on all architectures.
OPEN_TREE = 428
MOVE_MOUNT = 429
MOUNT_SETATTR = 442
AT_FDCWD = -100
AT_EMPTY_PATH = 0x1000
OPEN_TREE_CLONE = 1
MOVE_MOUNT_F_EMPTY_PATH = 0x4
MOVE_MOUNT_T_SYMLINKS = 0x10
MOUNT_ATTR_RDONLY = 1
MS_PRIVATE = 1 << 18
MNT_DETACH = 2


def remount(pid: int, target: str, source: Path, replaceable: tuple[Path, ...]) -> bool:
    """Mount `source` at a container's `target`, if that shows a removed directory or one of `replaceable`.

    Return whether it did. The thread stays in the container's namespace, so call it with `in_own_thread`. Raises
    OSError.
    """
    namespace = Path(f"/proc/{pid}/ns/mnt")
    if namespace.samefile("/proc/self/ns/mnt"):
        return False
    outdated = [path.stat() for path in replaceable if path != source]
    with ExitStack() as descriptors:
        flags = OPEN_TREE_CLONE | os.O_CLOEXEC
        tree = checked(libc.syscall(OPEN_TREE, AT_FDCWD, os.fsencode(source), flags), f"open_tree {source}")
        descriptors.callback(os.close, tree)
        entrance = descriptors.enter_context(namespace.open("rb"))
        os.unshare(os.CLONE_FS)
        os.setns(entrance, os.CLONE_NEWNS)
        mounted = Path(target).stat()
        if not (stat.S_ISDIR(mounted.st_mode) and stat.S_ISDIR(os.fstat(tree).st_mode)):
            return False  # the mount of a single file outlives its removal
        if mounted.st_nlink and not any(os.path.samestat(mounted, other) for other in outdated):
            return False
        _replace(tree, os.fsencode(target))
    return True


def _replace(tree: int, target: bytes) -> None:
    attributes = struct.pack("4Q", MOUNT_ATTR_RDONLY, 0, MS_PRIVATE, 0)
    size = ctypes.c_size_t(len(attributes))
    checked(libc.syscall(MOUNT_SETATTR, tree, b"", AT_EMPTY_PATH, attributes, size), "mount_setattr")
    checked(libc.umount2(target, MNT_DETACH), "unmount")  # nothing can be mounted on a removed directory
    flags = MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_SYMLINKS
    checked(libc.syscall(MOVE_MOUNT, tree, b"", AT_FDCWD, target, flags), "move_mount")
