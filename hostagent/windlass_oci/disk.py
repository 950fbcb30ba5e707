"""Writes images to a disk without filling it, and waits until they are stored."""

import ctypes
import errno
import os
from collections.abc import Iterable
from functools import partial
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.files import descriptor_of
from windlass.plugin.hostfs.threads import in_own_thread

RESERVE_BYTES = 64 << 20
RESERVE_INODES = 10_000
RESERVE_SHARE = 20
"""A small file system keeps at most one twentieth in reserve."""


def check_free_space(place: int | Path) -> None:
    """Raise OSError if the file system of a descriptor or path is almost full. The store and the pods may share it."""
    found = os.statvfs(place)
    reserved_blocks = min(RESERVE_BYTES // found.f_frsize, found.f_blocks // RESERVE_SHARE)
    reserved_inodes = min(RESERVE_INODES, found.f_files // RESERVE_SHARE)
    if found.f_bavail < reserved_blocks or found.f_favail < reserved_inodes:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def sync_file_system(directory: Path) -> None:
    """Wait until all that was written to a directory's file system is on the disk. Blocks. Raises OSError.

    This waits for the disk once, where an fsync would wait for each file. For a daemon's directory that this user
    cannot open, the nearest parent stands in.
    """
    readable = next(place for place in (directory, *directory.parents) if os.access(place, os.R_OK))
    with descriptor_of(readable) as descriptor:
        if ctypes.CDLL(None, use_errno=True).syncfs(descriptor):
            number = ctypes.get_errno()
            raise OSError(number, os.strerror(number), str(readable))


async def sync_daemon(directories: Iterable[str], reason: str) -> None:
    """Wait until a daemon's images are on the disk.

    Docker and containerd sync their records, but not the layers' files.
    """
    for directory in set(directories) - {""}:
        try:
            # `partial` makes the call unique. Joining a sync that has already begun would miss the latest writes.
            await in_own_thread(partial(sync_file_system, Path(directory)))
        except OSError as error:
            raise RuntimeDriverError(f"cannot write the image to the disk: {error}", reason=reason) from error
