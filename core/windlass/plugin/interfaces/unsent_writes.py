"""Writes that a node has accepted for a remote volume, and that the volume's server does not have.

The agent publishes them in the claim's status. Whatever depends on a claim's data reads them there, with
`windlass_kinds.objects.volumes.unsent_writes`.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from windlass.apimachinery.types import Obj


@dataclass(frozen=True, slots=True)
class UnsentWrites:
    """The files of one volume whose changes only this node has, by their paths in the volume.

    - `waiting`: files whose upload has failed, or that no program has open any more. The driver keeps trying, and
      `error` says why it has not succeeded. The volume's pods on this node do not finish until there are none.
    - `still_open`: files that a program has kept open and changed for minutes, without an upload.
    - `set_aside`: files that will never be uploaded, because the server may have newer data. They are in `directory`
      until an administrator deletes it.
    """

    waiting: Sequence[str] = ()
    error: str = ""
    still_open: Sequence[str] = ()
    set_aside: Sequence[str] = ()
    directory: str = ""


@runtime_checkable
class VolumeUploader(Protocol):
    """Reports the writes that are only in a node's cache. A driver with a write cache needs this."""

    async def node_get_unsent_writes(self, persistent_volume: Obj, staging: str) -> UnsentWrites:
        """Return a volume's unsent files. It may not be staged. Read only local state: the server may hang."""
        ...
