"""The hook for services that a plugin provides."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookspec


@hookspec
def register_storage_providers() -> Sequence[DriverRegistration]:  # type: ignore[empty-body]
    """Return `StorageProvider` builders, each named after its scheme. `build` receives the command's `Client`."""
