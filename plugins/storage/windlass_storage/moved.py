"""Keeps a volume from following a copy of the data directory that is older than its data. The functions block.

Pods may have gone on writing to the directory that was copied. Following the copy would undo those writes.
"""

from pathlib import Path

from windlass import VolumeDriverError
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import write_atomically

FOLLOWED = ".followed"
"""A folder with an empty file for each volume that was checked. Afterwards, the original may be another cluster's."""


def check_copy(original: Path, copy: Path) -> None:
    """Raise VolumeDriverError if the original has changed since it was copied. Raises OSError."""
    if mark_of(copy).exists() or not original.is_dir():
        return
    if _last_change(original) > _last_change(copy):
        raise VolumeDriverError(
            f"{original} has newer files than its copy {copy}. To keep them, replace the copy with that directory; "
            "to use the copy, rename that directory"
        )
    write_atomically(mark_of(copy), "", sync=True)


def mark_of(directory: Path) -> Path:
    """Return the file that records a volume's check."""
    return directory.parent / FOLLOWED / directory.name


def _last_change(directory: Path) -> int:
    """Return the latest modification in whole seconds, which every file system and every copying tool keeps."""
    latest = max((found.st_mtime for _, _, found in trees.walk(str(directory), one_device=True)), default=0)
    return int(max(latest, directory.stat().st_mtime))
