"""How a worker serves requests, and gives up disk space."""

from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass, field
from typing import Protocol, runtime_checkable


@dataclass(frozen=True, slots=True)
class WorkerRequest:
    """A GET or POST request. `path` has the segments after `/workers/NAME/`. `body` has at most 1 MiB."""

    method: str
    path: tuple[str, ...]
    params: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""


@dataclass(frozen=True, slots=True)
class WorkerResponse:
    """A response with the status 200."""

    body: bytes | AsyncIterator[bytes]
    content_type: str = "application/json"
    headers: Mapping[str, str] = field(default_factory=dict)


@runtime_checkable
class RequestServing(Protocol):
    """Optional for a node worker. Only the API server can call it, as `nodes/NODE/proxy/workers/NAME/...`."""

    async def serve(self, request: WorkerRequest) -> WorkerResponse:
        """Respond to a request. An ApiError becomes a Status."""
        ...


@runtime_checkable
class DiskFreeing(Protocol):
    """Optional for a node worker whose files matter less than pods and images."""

    async def free_disk(self) -> bool:
        """Remove files because a disk is below an eviction threshold.

        Return whether enough was freed to measure again.
        """
        ...
