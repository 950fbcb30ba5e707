"""Addresses that no Service may claim, because it would intercept traffic for a host agent or the API server."""

from collections.abc import Container, Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from windlass.client import Informer

API = "default/kubernetes"


def node_addresses(node: Mapping[str, Any]) -> list[str]:
    """Return a node's addresses, for an index. Pure."""
    addresses = (node.get("status") or {}).get("addresses") or ()
    return [entry["address"] for entry in addresses if entry.get("type") in {"InternalIP", "ExternalIP"}]


class ProtectedAddresses(Container[str]):
    """The current addresses of the nodes, and of the endpoints of the Service `kubernetes`."""

    def __init__(self, nodes: Informer, slices: Informer) -> None:
        """`slices` must have the index `service` before the first lookup."""
        nodes.add_index("address", node_addresses)
        self._nodes = nodes
        self._slices = slices

    def __contains__(self, address: object) -> bool:
        """Return whether an address is protected."""
        if self._nodes.by_index("address", str(address)):
            return True
        slices = self._slices.by_index("service", API)
        return any(
            address in endpoint["addresses"]
            for endpoint_slice in slices
            for endpoint in endpoint_slice.get("endpoints") or ()
        )
