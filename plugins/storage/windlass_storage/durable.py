"""Creates and removes volumes and snapshots so that the result survives a power failure. Blocks."""

from pathlib import Path

from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import sync_directory, sync_file
from windlass_storage.commands import run_blocking


def move_into_place(unfinished: Path, final: Path) -> None:
    """Sync a file or tree and give it its final name, which marks it as complete. Raises OSError."""
    if unfinished.is_dir() and any(unfinished.iterdir()):
        # One wait for the disk, instead of an fsync for each file.
        run_blocking(f"sync of {unfinished}", "/usr/bin/sync", "--file-system", "--", str(unfinished))
    else:
        sync_file(unfinished)
    unfinished.rename(final)
    sync_directory(final.parent)


def remove(path: Path) -> None:
    """Remove a file or tree, if it exists. One that returned would belong to no API object. Raises OSError."""
    trees.remove(str(path))
    if path.parent.is_dir():
        sync_directory(path.parent)
