"""Registration of the userspace proxy."""

from collections.abc import Sequence
from typing import Any

from windlass import DriverRegistration, NodeContext, hookimpl

windlass_hookspec_versions = (1,)


def _build(_context: NodeContext) -> Any:
    from windlass_network.userspace.driver import UserspaceProxy  # noqa: PLC0415 - pyroute2 is large: only where it runs

    return UserspaceProxy()


@hookimpl
def register_service_proxies() -> Sequence[DriverRegistration]:
    """Register the userspace proxy."""
    return [DriverRegistration("userspace", _build, "userspace Service proxy, for nodes without nftables")]
