"""Reads a volume whose pod may be hostile. Symlinks are never followed, and only regular files are opened.

A pass walks the whole volume. It copies the content of changed files into the store, a flat directory with one file per
inode, and records names and metadata in a listing. Live passes run beside the application, so that the last one, for
which it is paused, has little to copy.
"""

import errno
import os
import stat
import time
from collections.abc import Iterable
from concurrent.futures import Executor
from dataclasses import dataclass
from pathlib import Path

from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import descriptor_of
from windlass_hostlib.copying import content, timestamps
from windlass_hostlib.copying.rclone import is_rclone_mount

PORTABLE_ATTRIBUTES = ("user.", "trusted.", "security.", "system.posix_acl_")
"""The others belong to one type of file system."""
REPLACEMENTS = 10
MAX_LATE_BYTES = 16 << 20
"""What the pause may copy of the files that earlier passes have omitted. Each counts as at least one chunk."""


class OutdatedError(Exception):
    """Too much of the omitted content is needed after all. A copy that omits nothing will succeed."""


@dataclass(frozen=True, slots=True)
class Inode:
    """What a pass has read of a file, besides its content. If `is_settled`, every later change shows in its ctime."""

    found: os.stat_result
    attributes: dict[str, bytes]
    link_target: str
    is_settled: bool
    is_omitted: bool = False
    """Whether the store lacks its content, because the last backup has it."""


@dataclass(frozen=True, slots=True)
class Listing:
    """A tree. `entries` are (directory's key, name, key), with children before their parents."""

    root: str
    inodes: dict[str, Inode]
    entries: list[tuple[str, str, str]]


def as_tree(listing: Listing) -> Listing:
    """Drop the outdated entries of a live pass: those in deleted directories, and the old names of what was moved."""
    inodes = {listing.root: listing.inodes[listing.root]}
    places: dict[tuple[str, str], str] = {}
    for parent, name, key in reversed(listing.entries):
        inode = listing.inodes.get(key)
        if inode is None or parent not in inodes or (parent, name) in places:
            continue
        has_one_name = stat.S_ISDIR(inode.found.st_mode) or inode.found.st_nlink <= 1
        if key not in inodes or not has_one_name:
            inodes[key] = inode
            places[parent, name] = key
    return Listing(listing.root, inodes, [(parent, name, key) for (parent, name), key in reversed(places.items())])


def key_of(found: os.stat_result) -> str:
    """Return an inode's name in the store. It has the type, because inode numbers are reused."""
    return f"{stat.S_IFMT(found.st_mode)}-{found.st_dev}-{found.st_ino}"


def _attributes(path: str) -> dict[str, bytes]:
    try:
        return {name: os.getxattr(path, name) for name in os.listxattr(path) if name.startswith(PORTABLE_ATTRIBUTES)}
    except OSError as error:
        if error.errno in (errno.ENOTSUP, errno.ENODATA):  # one that was removed meanwhile has changed the ctime
            return {}
        raise


class Passes:
    """Keeps a store and a listing up to date with a directory. Every method raises OSError.

    `omissible` has the keys of the files whose content is not needed while they have a certain ctime.
    """

    def __init__(self, source: str, store: Path, omissible: dict[str, int] | None = None) -> None:
        self._omissible = omissible or {}
        self._late_bytes = 0
        self._source = source
        self._store = store
        self._root = Path(source).stat()
        self._has_reliable_times = timestamps.has_reliable_times(source)
        self._has_attributes = not is_rclone_mount(source)
        self._is_paused = False
        self._is_only_pass = False
        self._threads: Executor | None = None
        self.listing = Listing(key_of(self._root), {}, [])
        self.inodes_read = 0
        """How many the last pass has found new or changed."""

    def run_live(self) -> None:
        """Copy what has changed while the application runs, and free the space of deleted files."""
        self._run()
        for stored in self._store.iterdir():
            if stored.name not in self.listing.inodes:
                stored.unlink()

    def run_paused(self, threads: Executor) -> None:
        """Copy what has changed as fast as possible. Nothing waits for the disk that need not. Raises OutdatedError."""
        self._is_paused = True
        self._threads = threads
        self._run()
        self._check_mounted()

    def run_once(self) -> None:
        """Copy everything while the application runs, and leave a listing from which a tree can be built."""
        self._is_only_pass = True
        self._run()
        self._check_mounted()
        self.listing = as_tree(self.listing)

    def require(self, keys: Iterable[str]) -> None:
        """Let the next pass copy some files that were omitted."""
        for key in keys:
            del self._omissible[key]
            del self.listing.inodes[key]

    def _check_mounted(self) -> None:
        if key_of(Path(self._source).stat()) != self.listing.root:
            raise OSError("the volume was unmounted")

    def _run(self) -> None:
        self.inodes_read = 0
        listing = Listing(self.listing.root, {}, [])
        for parent, name, found in trees.walk(self._source):
            key = key_of(found)
            if key not in listing.inodes:
                inode = self._unchanged(key, found) or self._read(parent, name, key)
                if inode is None and self._is_only_pass and stat.S_ISREG(found.st_mode):
                    inode = self._read_successor(parent, name)
                if inode:
                    key = key_of(inode.found)
                    listing.inodes[key] = inode
            elif self._is_paused and found.st_nlink == 1:
                raise OSError(f"{name!r} has the inode number of another file, or was moved during the pause")
            elif found.st_nlink == 1:  # it was renamed, or has the number of a file that was deleted during this pass
                del listing.inodes[key]
                inode = self._read(parent, name, key)
                if inode:
                    listing.inodes[key] = inode
            if key in listing.inodes:
                listing.entries.append((key_of(os.fstat(parent)), name, key))
        attributes = _attributes(self._source) if self._has_attributes else {}
        listing.inodes[listing.root] = Inode(Path(self._source).stat(), attributes, "", is_settled=False)
        self.listing = listing

    def _unchanged(self, key: str, found: os.stat_result) -> Inode | None:
        known = self.listing.inodes.get(key)
        return known if known and known.is_settled and known.found.st_ctime_ns == found.st_ctime_ns else None

    def _read(self, parent: int, name: str, key: str) -> Inode | None:
        """Read one entry. Return None if the running application has deleted or replaced it."""
        self.inodes_read += 1
        started_ns = time.time_ns()
        try:
            with descriptor_of(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=parent) as pinned:
                found = os.fstat(pinned)
                if key_of(found) == key:
                    return self._read_pinned(pinned, found, started_ns)
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ESTALE):
                raise OSError(error.errno, error.strerror, name) from error
        if self._is_paused:
            raise OSError(f"{name!r} changed during the pause: a process outside this node's pods writes to the volume")
        return None

    def _read_successor(self, parent: int, name: str) -> Inode | None:
        """Read the file that has just replaced another, since no later pass will. None means that there is none."""
        for _ in range(REPLACEMENTS):
            try:
                found = os.stat(name, dir_fd=parent, follow_symlinks=False)
            except FileNotFoundError:
                return None
            inode = self._read(parent, name, key_of(found))
            if inode:
                return inode
        raise OSError(f"{name!r} was replaced {REPLACEMENTS} times while it was read")

    def _read_pinned(self, pinned: int, found: os.stat_result, started_ns: int) -> Inode:
        path = f"/proc/self/fd/{pinned}"  # this inode, whatever happens to its name
        is_reliable = self._has_reliable_times and found.st_dev == self._root.st_dev
        is_settled = is_reliable and not self._is_paused and timestamps.is_old(found, started_ns)
        is_omitted = is_settled and self._omissible.get(key_of(found)) == found.st_ctime_ns
        if stat.S_ISREG(found.st_mode) and not is_omitted:
            is_settled = self._copy(path, found, is_settled=is_settled)
        elif stat.S_ISDIR(found.st_mode):
            os.close(os.open(".", os.O_RDONLY, dir_fd=pinned))  # `walk` skips one that a file server denies to root
        link_target = os.readlink("", dir_fd=pinned) if stat.S_ISLNK(found.st_mode) else ""
        attributes = _attributes(path) if self._has_attributes else {}
        return Inode(found, attributes, link_target, is_settled, is_omitted)

    def _copy(self, path: str, found: os.stat_result, *, is_settled: bool) -> bool:
        """Update a file's copy, and return whether it is still settled."""
        key = key_of(found)
        known = self.listing.inodes.get(key)
        if self._is_paused and known and known.is_omitted:
            self._count_late(found)
        with (
            descriptor_of(path, os.O_RDONLY | os.O_NOATIME) as source,
            descriptor_of(f"{self._store}/{key}", os.O_RDWR | os.O_CREAT) as copy,
        ):
            is_settled = is_settled and timestamps.protect_mapped_pages(source)
            # A clone waits until the source is on disk.
            may_clone = not self._is_paused and (known is None or known.is_omitted)
            if not (may_clone and content.clone(source, copy)):
                # Not the size of `found`: on a remote volume, only `open` checks for another node's version.
                content.update(source, copy, os.fstat(source).st_size, self._threads)
        return is_settled

    def _count_late(self, found: os.stat_result) -> None:
        """Keep the pause short: writing a whole file takes longer than updating its copy."""
        self._late_bytes += max(found.st_blocks * trees.BLOCK, content.CHUNK_BYTES)
        if self._late_bytes > MAX_LATE_BYTES:
            raise OutdatedError
