"""Gives a member's transaction log its next disk blocks in advance, so that it can commit on a full disk.

ZooKeeper extends the log only as a sparse file, and exits when a write fails. A snapshot, an election or a restart
begins a new log, for which no space can be kept.
"""

import os
from contextlib import suppress
from pathlib import Path

from windlass.store.allocation import allocate

RESERVE_BYTES = 16 << 20
PADDING_BYTES = 64 << 20
"""ZooKeeper's `preAllocSize`. Shortly before the end of the file, it writes one byte this far beyond that."""
BLOCK_BYTES = 4096


def reserve_log_space(member_directory: Path) -> None:
    """Allocate the blocks after the end of the newest log's data, if the disk has them. No byte of it changes."""
    logs = list(member_directory.glob("data/version-2/log.*"))
    with suppress(OSError, ValueError):  # there is no log yet, or it was just purged
        newest = max(logs, key=lambda path: int(path.suffix[1:], 16))
        with newest.open("r+b", buffering=0) as file:
            descriptor = file.fileno()
            allocate(descriptor, os.lseek(descriptor, 0, os.SEEK_HOLE), RESERVE_BYTES)
            padded_size = os.fstat(descriptor).st_size + PADDING_BYTES
            allocate(descriptor, padded_size - BLOCK_BYTES, 2 * BLOCK_BYTES)
