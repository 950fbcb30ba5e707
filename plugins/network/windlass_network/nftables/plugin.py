"""Registration of the nftables proxy."""

from collections.abc import Sequence
from typing import Any

from windlass import DriverRegistration, NodeContext, hookimpl

windlass_hookspec_versions = (1,)


def _build(_context: NodeContext) -> Any:
    from windlass_network.nftables.driver import NftablesProxy  # noqa: PLC0415 - pyroute2 is large: only where it runs

    return NftablesProxy()


@hookimpl
def register_service_proxies() -> Sequence[DriverRegistration]:
    """Register the nftables proxy."""
    return [DriverRegistration("nftables", _build, "Service proxy that uses nftables maps in a dedicated table")]
