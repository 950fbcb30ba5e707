"""A storage provider runs or rents an S3 service for `windlass storage add NAME SCHEME://`.

The plugin `windlass-storage-remote` declares the hook `register_storage_providers()`. It returns a
`DriverRegistration` for each scheme, whose `build` receives the command's `Client`.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Protocol


@dataclass(frozen=True, slots=True)
class StorageRequest:
    """The arguments of `windlass storage add`. `name` is the StorageClass's, and `report` prints a line."""

    name: str
    options: Mapping[str, str]
    timeout_seconds: float
    report: Callable[[str], None]


@dataclass(frozen=True, slots=True)
class ProvidedBucket:
    """An S3 bucket. Every node must reach `endpoint` without cluster DNS. `options` are for rclone's backend."""

    name: str
    endpoint: str
    access_key_id: str
    secret_access_key: str = field(repr=False)
    options: Mapping[str, str] = field(default_factory=dict)


class StorageProvider(Protocol):
    """Runs in `windlass storage`. Its methods raise WindlassError, and may be repeated after an interruption."""

    async def provide(self, request: StorageRequest) -> ProvidedBucket:
        """Create a class's bucket unless it exists, and return it once it works."""
        ...

    async def release(self, name: str) -> None:
        """Revoke the access of a class that is being removed. Delete no files."""
        ...
