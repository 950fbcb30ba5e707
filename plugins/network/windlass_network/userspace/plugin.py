"""Registration of the userspace proxy."""

from collections.abc import Sequence

from windlass import DriverRegistration, hookimpl
from windlass.lazy_names import builder

windlass_hookspec_versions = (1,)
_build = builder("windlass_network.userspace.driver:UserspaceProxy", takes_context=False)  # pyroute2 is large


@hookimpl
def register_service_proxies() -> Sequence[DriverRegistration]:
    """Register the userspace proxy."""
    return [DriverRegistration("userspace", _build, "userspace Service proxy, for nodes without nftables")]
