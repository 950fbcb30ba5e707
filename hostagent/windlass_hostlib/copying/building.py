"""Builds a tree from a listing and its store.

Each directory is filled inside the store and then moved into its parent. No path is therefore deeper than two names,
and none leads through a name that the pod chose.
"""

# ruff: noqa: PTH101, PTH102, PTH104, PTH211 - pathlib would take longer than the system calls

import os
import stat
from pathlib import Path

from windlass.plugin.hostfs.files import descriptor_of
from windlass_hostlib.copying.passes import Inode, Listing


def build_tree(listing: Listing, store: Path, tree: Path) -> None:
    """Create `tree`. What remains in the store is to be removed. Raises OSError."""
    for key, inode in listing.inodes.items():
        _create(f"{store}/{key}", inode)
    for parent, name, key in listing.entries:
        place = f"{store}/{parent}/{name}"
        if stat.S_ISDIR(listing.inodes[key].found.st_mode):
            os.rename(f"{store}/{key}", place)
            _set_metadata(place, listing.inodes[key])
        else:
            os.link(f"{store}/{key}", place, follow_symlinks=False)
    (store / listing.root).rename(tree)
    _set_metadata(str(tree), listing.inodes[listing.root])


def _create(path: str, inode: Inode) -> None:
    mode = inode.found.st_mode
    if stat.S_ISDIR(mode):
        os.mkdir(path)
        return
    if stat.S_ISLNK(mode):
        os.symlink(inode.link_target, path)
    elif inode.is_omitted:
        with descriptor_of(path, os.O_WRONLY | os.O_CREAT) as file:
            os.ftruncate(file, inode.found.st_size)
    elif not stat.S_ISREG(mode):
        os.mknod(path, mode, inode.found.st_rdev)
    _set_metadata(path, inode)


def _set_metadata(path: str, inode: Inode) -> None:
    found = inode.found
    os.chown(path, found.st_uid, found.st_gid, follow_symlinks=False)  # first: it clears set-user-ID and capabilities
    for name, value in inode.attributes.items():
        os.setxattr(path, name, value, follow_symlinks=False)
    if not stat.S_ISLNK(found.st_mode):
        os.chmod(path, stat.S_IMODE(found.st_mode))
    os.utime(path, ns=(found.st_atime_ns, found.st_mtime_ns), follow_symlinks=False)
