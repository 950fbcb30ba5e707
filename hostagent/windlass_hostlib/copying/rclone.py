"""Recognizes volumes that rclone mounts.

They have no extended attributes, no ctime and no count of inodes. Debian's rclone 1.60 fails with EIO when a file's
attributes are listed, and reports that no inode is free.
"""

from pathlib import Path

from windlass.plugin.hostfs import mounts


def is_rclone_mount(directory: str | Path) -> bool:
    """Return whether a directory is the top of such a volume. Blocks."""
    return mounts.mounted_kind(str(directory)) == "fuse.rclone"
