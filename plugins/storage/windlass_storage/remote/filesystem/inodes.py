"""What the process knows about a file or a directory."""

import errno
import itertools
import os
import threading
import time
from dataclasses import dataclass, field

from windlass_storage.remote.filesystem.server import Version
from windlass_storage.remote.filesystem.spool import Record

ROOT = 1
_numbers = itertools.count(1 << 40 | int.from_bytes(os.urandom(5)))
"""They differ from those of other file systems, so that `descriptors` can recognize a file by its number."""


@dataclass(slots=True, eq=False)
class Inode:
    """`parent` is None for the root, and for what was deleted. `lookups` counts the kernel's references."""

    name: str = ""
    parent: Directory | None = None
    number: int = field(default_factory=lambda: next(_numbers))
    mtime_ns: int = field(default_factory=time.time_ns)
    lookups: int = 0

    def ancestors(self) -> list[Directory]:
        """Return the directories above it, nearest first."""
        found = []
        directory = self.parent
        while directory is not None:
            found.append(directory)
            directory = directory.parent
        return found

    def path(self) -> str:
        """Return its path in the volume. Raises OSError if it or a directory above it was deleted."""
        *named, top = [self, *self.ancestors()]
        if top.number != ROOT:
            raise OSError(errno.ESTALE, "it was deleted")
        return "/".join(inode.name for inode in reversed(named))


@dataclass(slots=True, eq=False)
class Directory(Inode):
    """A directory with its cached listing. The times are monotonic.

    - `lock`: held for a listing.
    - `changed_names`: what this node has changed since the running listing started, which may be older.
    - `users`: the requests to the server that name a path at or below it. It is not renamed while there are any.
    - `is_marked`: S3 has its marker.
    - `is_only_here`: it is empty and has no marker, so S3 does not have it.
    - `removed`: the directories that this node has removed from it on S3, where some services keep listing them.
    - `has_ghosts_until`: it has the path of such a directory, so the same goes for the directories below it.
    """

    children: dict[str, Directory | File] = field(default_factory=dict)
    lock: threading.Lock = field(default_factory=threading.Lock)
    listing_began: float = 0.0
    listed_at: float = 0.0
    valid_until: float = 0.0
    changed_names: set[str] | None = None
    users: int = 0
    is_moving: bool = False
    is_marked: bool = False
    is_only_here: bool = False
    removed: frozenset[str] = frozenset()
    has_ghosts_until: float = 0.0


@dataclass(slots=True)
class Demand:
    """A name was opened for reading, so another `open` may be on its way `until` this monotonic time."""

    until: float = 0.0


@dataclass(slots=True, eq=False)
class File(Inode):
    """A file.

    - `lock`: held to change its content or its name, and for its upload.
    - `stored`: the server's version when it was last seen, or None if there is none.
    - `is_stored_exact`: false after an upload, since the server may have chosen another time.
    - `announced_size`: the size that the kernel has cached.
    - `content`, `descriptor`: its copy in the spool, which it has from its first change until it is closed and sent.
    - `record`: the spool's record, while the server lacks that copy.
    - `is_set_aside`: its changes were given up, so it accepts no more.
    - `demand`: shared with the files that it has replaced, whose late `open` is repeated on this one.
    - `outlives_name`: it was replaced, and keeps its copy for such an `open` until the kernel forgets it.
    """

    size: int = 0
    lock: threading.Lock = field(default_factory=threading.Lock)
    stored: Version | None = None
    is_stored_exact: bool = True
    valid_until: float = 0.0
    announced_size: int = 0
    readers: int = 0
    writers: int = 0
    content: str = ""
    descriptor: int = -1
    record: Record | None = None
    is_set_aside: bool = False
    demand: Demand = field(default_factory=Demand)
    outlives_name: bool = False

    def is_version(self, version: Version) -> bool:
        """Return whether a version on the server is the one that was last seen."""
        if self.stored is None or self.is_stored_exact:
            return self.stored == version
        return self.stored.size == version.size
