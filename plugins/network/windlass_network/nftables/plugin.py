"""Registration of the nftables proxy."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookimpl
from windlass.lazy_names import builder

windlass_hookspec_versions = (1,)
_build = builder("windlass_network.nftables.driver:NftablesProxy", takes_context=False)  # pyroute2 is large


@hookimpl
def register_service_proxies() -> Sequence[DriverRegistration]:
    """Register the nftables proxy."""
    return [DriverRegistration("nftables", _build, "Service proxy that uses nftables maps in a dedicated table")]
