"""Keeps a spool from making its node short of disk space. A file that does not fit gets ENOSPC instead."""

import errno
import json
import os
import time
from contextlib import suppress

FLOORS = "keep-free.json"
"""In the driver's state directory: the free bytes and inodes below which the node evicts pods."""
MARGIN = 0.02
"""The share of the disk that stays free above those."""
SMALL_BYTES = 64 << 20
SMALL_SHARE = 0.01
SMALL_INODES = 100
"""A spool within these may always grow, so that a disk which something else has filled does not stop small files."""
CACHE_SECONDS = 1.0


def _is_lacking(wanted: int, free: int, floor: int, capacity: int) -> bool:
    return wanted > 0 and floor > 0 and free - wanted < floor + min(floor, capacity * MARGIN)


def _small_bytes(capacity: int) -> float:
    return min(SMALL_BYTES, capacity * SMALL_SHARE)


class Space:
    """The free space for the spool in `directory`, which is `rclone/VOLUME/spool` in the state directory."""

    def __init__(self, directory: str) -> None:
        self._directory = directory
        self._floors = (0, 0)
        self._floors_until = 0.0

    def require(self, new_bytes: int, new_inodes: int = 0) -> None:
        """Raise OSError unless the spool may grow by that much."""
        disk = os.statvfs(self._directory)
        capacity = disk.f_blocks * disk.f_frsize
        floor_bytes, floor_inodes = self._read_floors()
        lacks_bytes = _is_lacking(new_bytes, disk.f_bavail * disk.f_frsize, floor_bytes, capacity)
        lacks_inodes = _is_lacking(new_inodes, disk.f_favail, floor_inodes, disk.f_files)
        if lacks_bytes and self._used_bytes() + new_bytes > _small_bytes(capacity):
            raise OSError(errno.ENOSPC, "the node's disk has no space for its copy of the file")
        if lacks_inodes and len(os.listdir(self._directory)) + new_inodes > SMALL_INODES:
            raise OSError(errno.ENOSPC, "the node's disk has no inodes for its copy of the file")

    def is_exhausted(self) -> bool:
        """Return whether the spool is large, and its writes fail or are about to. Raises OSError."""
        if not os.path.isdir(self._directory):  # a mount that still has an rclone cache
            return False
        disk = os.statvfs(self._directory)
        capacity = disk.f_blocks * disk.f_frsize
        floor_bytes, _ = self._read_floors()
        is_lacking = _is_lacking(int(capacity * MARGIN), disk.f_bavail * disk.f_frsize, floor_bytes, capacity)
        return is_lacking and self._used_bytes() > _small_bytes(capacity)

    def _read_floors(self) -> tuple[int, int]:
        if time.monotonic() >= self._floors_until:
            self._floors_until = time.monotonic() + CACHE_SECONDS
            path = os.path.join(self._directory, os.pardir, os.pardir, os.pardir, FLOORS)
            with suppress(OSError, ValueError), open(path, "rb") as file:  # without it, the node evicts no pods
                floor_bytes, floor_inodes = json.load(file)
                self._floors = (floor_bytes, floor_inodes)
        return self._floors

    def _used_bytes(self) -> int:
        total = 0
        for entry in os.scandir(self._directory):
            with suppress(FileNotFoundError):  # it has just been uploaded
                total += entry.stat().st_blocks * 512
        return total
