"""Disk space that the agent gives back when its disk is full. The methods block.

Stopping a pod writes small records, and so does starting the pod that cleans up a claim.
"""

import os
from contextlib import suppress
from pathlib import Path

from windlass.logs import get_logger
from windlass.plugin.hostfs import trees
from windlass_hostagent.stats.sample import FilesystemSample

FOLDER = ".reserve"
MAX_BYTES = 8 << 20
FILES = 128
"""Each is also a spare inode."""
SHARE_OF_DISK = 0.01
log = get_logger(__name__)


class Reserve:
    """The directory has no data, and may be deleted at any time."""

    def __init__(self, data_dir: Path) -> None:
        self._data_dir = data_dir
        self.is_filled = False

    @property
    def _folder(self) -> Path:
        return self._data_dir / FOLDER

    def fill(self, disk: FilesystemSample) -> None:
        """Set the space aside. A failure is logged, and not tried again until after a shortage."""
        self.is_filled = True
        try:
            self._folder.mkdir(mode=0o700, exist_ok=True)
            for number in range(FILES):
                (self._folder / str(number)).touch(0o600)
            with (self._folder / "0").open("r+b") as file:
                os.posix_fallocate(file.fileno(), 0, _size(disk))
        except OSError as error:
            log.warning("disk_reserve_not_filled", error=str(error))

    def release_if_needed(self, disk: FilesystemSample) -> None:
        """Free the space if the disk has less than that left."""
        if disk.available < _size(disk) or (disk.inodes and disk.inodes_free < FILES):
            self.is_filled = False
            with suppress(OSError):  # the next check tries again
                trees.remove(str(self._folder))


def _size(disk: FilesystemSample) -> int:
    return min(MAX_BYTES, int(disk.capacity * SHARE_OF_DISK))
