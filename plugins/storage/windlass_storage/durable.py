"""Makes a file or tree durable before it gets its final name, which marks it as complete. Blocks."""

from pathlib import Path

from windlass.files import sync_directory, sync_file
from windlass_storage.commands import run_blocking


def move_into_place(unfinished: Path, final: Path) -> None:
    """Sync a file or tree, rename it, and sync the new name. Raises OSError."""
    if unfinished.is_dir():
        # One wait for the disk, instead of an fsync for each file.
        run_blocking(f"sync of {unfinished}", "/usr/bin/sync", "--file-system", "--", str(unfinished))
    else:
        sync_file(unfinished)
    sync_directory(final.parent.parent)  # the folder itself may be new
    unfinished.rename(final)
    sync_directory(final.parent)
