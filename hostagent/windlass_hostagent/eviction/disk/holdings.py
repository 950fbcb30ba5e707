"""What the pods and volumes of a node take of its disks."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum

CONTAINER_FILES = "its containers' files and logs"


class Kind(Enum):
    """A pod's own files are its layers, logs and ephemeral volumes. Only those are freed by its eviction."""

    POD = "pod"
    CLAIM = "claim"
    SPOOL = "spool"


@dataclass(frozen=True, slots=True)
class Holding:
    """One user of the disks. `name` is NAMESPACE/NAME of the pod or the claim, and `amounts` is by eviction signal."""

    kind: Kind
    key: str
    name: str
    amounts: Mapping[str, int]
    declared_bytes: int = 0
    """A claim's size, or a pod's request of ephemeral-storage."""
    writers: Sequence[str] = ()
    """The uids of the pods that can write to it."""
    parts: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    """The `amounts` of a pod's containers and volumes, by their descriptions."""
    may_predate: bool = False
    """Whether its files may have been on the disk before the node knew of it."""
    kept_layers: Sequence[str] = ()
    kept_bytes: int = 0
    """The names and the size of the layers that a pod's eviction does not free."""

    def is_mostly_kept(self, signal: str) -> bool:
        """Return whether most of it is in kept layers. Their inodes are known only together with those of the logs."""
        kept = self.parts.get(CONTAINER_FILES, {}).get(signal, 0) if counts_inodes(signal) else self.kept_bytes
        return bool(self.kept_layers) and 2 * kept > self.amount(signal)

    def amount(self, signal: str) -> int:
        """Return the bytes or inodes that it takes of a signal."""
        return self.amounts.get(signal, 0)


def counts_inodes(signal: str) -> bool:
    """Return whether a signal of a disk is about inodes, and not about bytes."""
    return signal.endswith(".inodesFree")
