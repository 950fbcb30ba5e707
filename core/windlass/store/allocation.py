"""Disk blocks that a file gets before it needs them, so that nothing else can take them."""

import ctypes
import errno
import os

from windlass.libc import libc

_KEEP_SIZE = 1


def allocate(descriptor: int, start: int, length: int) -> bool:
    """Give a file disk blocks, without a change of its size or contents. Return False if the disk lacks the space.

    A file system that cannot allocate in advance is trusted if it has the space now.
    """
    disk = os.fstatvfs(descriptor)
    free_bytes = disk.f_frsize * (disk.f_bfree if os.geteuid() == 0 else disk.f_bavail)
    if disk.f_blocks and free_bytes < length:
        return False
    fallocate = getattr(libc, "fallocate64", None) or getattr(libc, "fallocate", None)
    if fallocate is None or fallocate(descriptor, _KEEP_SIZE, ctypes.c_int64(start), ctypes.c_int64(length)) == 0:
        return True
    return ctypes.get_errno() not in (errno.ENOSPC, errno.EDQUOT)
