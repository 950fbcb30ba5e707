"""Decides when an unchanged ctime proves that a file is unchanged. No program can set that time.

Two kinds of write do not change it. One is a write in the same clock tick as the previous one. The other is a write
through a shared mapping to a page that is dirty already; once the page is written back, the next write faults and does.
"""

import ctypes
import os

TICK_NANOSECONDS = 2_000_000_000
"""More than the coarsest tick, which is one second on ext4 with small inodes."""
RELIABLE_FILE_SYSTEMS = (0xEF53, 0x58465342, 0x9123683E)
"""ext4, XFS and Btrfs. Others use a server's clock or, as tmpfs does, never write back."""
WRITE_AND_WAIT = 7
"""All flags of sync_file_range, which unlike fsync costs nothing for a clean file."""
_libc = ctypes.CDLL(None)


def has_reliable_times(directory: str) -> bool:
    """Return whether a directory's file system behaves as described above."""
    statfs = (ctypes.c_ulong * 32)()
    return _libc.statfs(os.fsencode(directory), statfs) == 0 and statfs[0] in RELIABLE_FILE_SYSTEMS


def is_old(found: os.stat_result, read_after_ns: int) -> bool:
    """Return whether any change after a stat call gives a different ctime."""
    return found.st_ctime_ns < read_after_ns - TICK_NANOSECONDS


def protect_mapped_pages(file: int) -> bool:
    """Make the next write through any mapping of a file change its ctime. Return whether that succeeded."""
    zero = ctypes.c_int64(0)  # as the offset and the length, it selects the whole file
    return bool(_libc.sync_file_range(file, zero, zero, WRITE_AND_WAIT) == 0)
