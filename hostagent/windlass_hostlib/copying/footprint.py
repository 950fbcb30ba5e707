"""What a backup occupies once it is restored. The total size of its files does not show holes, hard links or blocks."""

import os
import stat
from dataclasses import astuple, dataclass
from pathlib import Path

from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import descriptor_of
from windlass_hostlib.copying.content import data_extents
from windlass_hostlib.copying.passes import key_of

TAG = "footprint"
BLOCK_BYTES = 4096
CHUNK_BYTES = 512 << 10
"""restic's smallest chunk. A sparse restore writes the zeros between the end of the data and the end of its chunk."""


@dataclass(frozen=True, slots=True)
class Footprint:
    """`sparse_bytes` are needed if restic keeps holes, and `full_bytes` if it does not."""

    full_bytes: int
    sparse_bytes: int
    inodes: int

    def to_tag(self) -> str:
        """Return the value of the snapshot's tag."""
        return "/".join(map(str, astuple(self)))

    @classmethod
    def from_tag(cls, value: str) -> Footprint | None:
        """Parse a tag. Return None for a backup that has none."""
        try:
            full_bytes, sparse_bytes, inodes = map(int, value.split("/"))
        except ValueError:
            return None
        return cls(full_bytes, sparse_bytes, inodes)


def measure(directory: Path) -> Footprint:
    """Return the footprint of a tree. Blocks. Raises OSError."""
    seen: set[str] = set()
    full_bytes = 0
    sparse_bytes = 0
    for parent, name, found in trees.walk(str(directory)):
        if key_of(found) in seen:
            continue  # another hard link
        seen.add(key_of(found))
        if not stat.S_ISLNK(found.st_mode):
            full_bytes += in_blocks(found.st_size)
            sparse_bytes += sparse_bytes_of(parent, name, found)
    return Footprint(full_bytes, sparse_bytes, len(seen))


def in_blocks(size: int) -> int:
    """Round a size up to whole blocks."""
    return (size + BLOCK_BYTES - 1) // BLOCK_BYTES * BLOCK_BYTES


def sparse_bytes_of(parent: int | None, name: str, found: os.stat_result) -> int:
    """Return what a file or a directory occupies after a restore that keeps holes. Blocks. Raises OSError."""
    size = in_blocks(found.st_size)
    may_have_holes = stat.S_ISREG(found.st_mode) and found.st_blocks * trees.BLOCK + CHUNK_BYTES < size
    return min(size, _written_bytes(parent, name, found)) if may_have_holes else size


def _written_bytes(parent: int | None, name: str, found: os.stat_result) -> int:
    """Estimate what restic writes when it restores a sparse file."""
    with descriptor_of(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=parent) as pinned:
        if key_of(os.fstat(pinned)) != key_of(found):  # a pod that has just started may have put a device there
            return found.st_size
        with descriptor_of(f"/proc/self/fd/{pinned}", os.O_RDONLY) as file:
            return sum(len(extent) + CHUNK_BYTES for extent in data_extents(file, 0, found.st_size))
