"""Optional abilities with which drivers help the agent to find, and to prevent, what fills a node's disk."""

from collections.abc import Sequence
from typing import NamedTuple, Protocol, runtime_checkable


class DiskUse(NamedTuple):
    """What something takes of the file system that contains `path`."""

    path: str
    bytes: int
    inodes: int = 0


@runtime_checkable
class DiskMeasuring(Protocol):
    """For a runtime. Without it, the agent uses `container_stats`, which may be old and omits exited containers."""

    async def container_disk_use(self, container_id: str) -> Sequence[DiskUse]:
        """Measure a container's writable layer and log now, in any state. Raises RuntimeDriverError."""
        ...


class LocalData(NamedTuple):
    """The directory with what a PersistentVolume keeps on this node. A spool has no `size_bytes`."""

    volume_name: str
    path: str
    size_bytes: int = 0
    is_spool: bool = False


@runtime_checkable
class LocalStoring(Protocol):
    """For a volume driver whose volumes grow on the node's disk."""

    def local_data(self) -> Sequence[LocalData]:
        """List the directories, also of volumes that no pod uses. Blocks. Raises OSError."""
        ...


@runtime_checkable
class SpaceKeeping(Protocol):
    """For a volume driver that can reject a write before the node is short of space."""

    def keep_free(self, free_bytes: int, free_inodes: int) -> None:
        """Note what must stay free on the disk of the data directory. Blocks. Raises OSError."""
        ...
