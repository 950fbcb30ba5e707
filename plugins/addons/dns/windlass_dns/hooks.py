"""The hook through which plugins add providers."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookspec


@hookspec
def register_dns_providers() -> Sequence[DriverRegistration]:  # type: ignore[empty-body]
    """Return `DnsProvider` builders, which a DNSZone selects by name in `spec.provider`. Runs in the manager.

    `build` receives a `Zone`. Implement the hook with `@hookimpl(optionalhook=True)`.
    """
