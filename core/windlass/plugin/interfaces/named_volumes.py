"""Volumes that a runtime keeps by name, and that its own tools can mount, as Docker's."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol, runtime_checkable


@dataclass(frozen=True, slots=True)
class NamedVolume:
    """A runtime's volume. `path` is its directory, which ends in `NAME/_data`, or '' if the data is somewhere else."""

    name: str
    path: str
    labels: Mapping[str, str] = field(default_factory=dict)


@runtime_checkable
class VolumeNaming(Protocol):
    """Optional for a runtime: the agent keeps a claim's data in such a volume if the claim requests that.

    All methods raise RuntimeDriverError.
    """

    async def find_named_volume(self, name: str) -> NamedVolume | None:
        """Return a volume, or None if it does not exist."""
        ...

    async def create_named_volume(self, name: str, labels: Mapping[str, str]) -> NamedVolume:
        """Create an empty volume. An existing one is returned as it is."""
        ...

    async def remove_named_volume(self, name: str) -> bool:
        """Delete a volume and its data, unless a container has it. Return whether it no longer exists."""
        ...

    async def named_volume_users(self, name: str) -> Sequence[str]:
        """Return the names of the running containers that mount a volume, also those that belong to no pod."""
        ...
