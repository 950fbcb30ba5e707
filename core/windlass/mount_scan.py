"""Shows that a small tree has no mounts without reading the mount table, which has lines for every pod of the node."""

import ctypes
import os
import struct
import sys
from pathlib import Path

from windlass.libc import checked, libc

OPENAT2 = 437
RESOLVE_NO_XDEV = 0x1
RESOLVE_NO_SYMLINKS = 0x4
MAX_ENTRIES = 64
"""For a larger tree, the table costs less."""


def is_free_of_mounts(path: str) -> bool:
    """Return True if nothing is mounted at or below a path. False means that there is a mount, or that it is unknown.

    It follows no symlink at or below the path. It enters no mount there, so a file server that is down cannot block it.
    """
    top = Path(path)
    if sys.platform != "linux" or top.name in ("", ".."):
        return False
    try:
        parent = os.open(top.parent, os.O_PATH | os.O_DIRECTORY)
    except FileNotFoundError:
        return True
    except OSError:
        return False
    try:
        return _scan(parent, top.name)
    except OSError:  # EXDEV at a mount point, or ENOSYS before Linux 5.6
        return False
    finally:
        os.close(parent)


def _scan(parent: int, name: str) -> bool:
    """Open each entry of a tree. Return False if there are too many. Raises OSError."""
    paths = [name]
    for path in paths:  # the list grows meanwhile
        try:
            directory = _open_directory(parent, path)
        except NotADirectoryError:  # a file that is a mount point fails with EXDEV instead
            continue
        except FileNotFoundError:
            return path == name  # otherwise it was renamed meanwhile, possibly with a mount in it
        try:
            with os.scandir(directory) as entries:
                for entry in entries:
                    paths.append(f"{path}/{entry.name}")
                    if len(paths) > MAX_ENTRIES:
                        return False
        finally:
            os.close(directory)
    return True


def _open_directory(parent: int, path: str) -> int:
    flags = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
    how = struct.pack("=QQQ", flags, 0, RESOLVE_NO_XDEV | RESOLVE_NO_SYMLINKS)
    result = libc.syscall(ctypes.c_long(OPENAT2), parent, os.fsencode(path), how, ctypes.c_size_t(len(how)))
    return checked(result, f"open {path}")
