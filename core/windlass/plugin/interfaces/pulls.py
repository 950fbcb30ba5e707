"""The progress of image pulls."""

from dataclasses import dataclass
from typing import Protocol, runtime_checkable


@dataclass(frozen=True, slots=True)
class PullProgress:
    """How far a pull is. Bytes are those of the compressed layers. A layer that the node already had counts as done."""

    downloaded_bytes: int
    total_bytes: int
    unpacked_layers: int
    total_layers: int


@runtime_checkable
class PullReporting(Protocol):
    """Optional for a runtime: the progress of a long pull, which the agent reports in the Events of the waiting pods."""

    async def pull_progress(self, image: str) -> PullProgress | None:
        """Return the progress of a running `pull_image`, or None if it is not known."""
        ...
