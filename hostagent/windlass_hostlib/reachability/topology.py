"""Finds the peers, their addresses and their endpoints in the cached Nodes and EndpointSlices."""

import ipaddress
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from windlass.apimachinery.names import validate_ip_address
from windlass.apimachinery.types import ObjView
from windlass.tcp_probes import Target
from windlass_hostlib.reachability.endpoints import addresses_of, endpoint_targets, locations_at, locations_of

if TYPE_CHECKING:
    from windlass.client import Informer

BY_LOCATION = "reachability-location"
BY_ADDRESS = "reachability-address"


def internal_ips(node: ObjView) -> list[str]:
    """Return a Node's addresses of the type InternalIP. Pure."""
    listed = (node.get("status") or {}).get("addresses") or ()
    return [entry["address"] for entry in listed if entry.get("type") == "InternalIP"]


def host_addresses(node: ObjView) -> list[str]:
    """Return a Node's addresses in the network between the machines. Pure."""
    return [ip for ip in internal_ips(node) if not validate_ip_address(ip) and not ipaddress.ip_address(ip).is_loopback]


def probe_addresses(node: ObjView) -> list[str]:
    """Return where to probe a Node, best first. Pure.

    The gateway of its pods is behind the same tunnel as they are, and every agent opens the host firewall for that
    tunnel. The Node's own address serves for network drivers that have no such gateway.
    """
    own = host_addresses(node)[:1]
    cidr = (node.get("spec") or {}).get("podCIDR")
    gateway = [str(ipaddress.ip_network(cidr, strict=False).network_address + 1)] if cidr and own else []
    return [*gateway, *own]


class Topology:
    """Which machine an endpoint is on.

    A peer's name is that of its Node, or the address of an API server without one.
    """

    def __init__(self, nodes: Informer, slices: Informer) -> None:
        self._nodes = nodes
        self._slices = slices
        nodes.add_index(BY_ADDRESS, host_addresses)
        slices.add_index(BY_LOCATION, locations_of)

    def peer_at(self, location: str) -> str:
        """Return the name of the peer that a location belongs to."""
        nodes = self._nodes.by_index(BY_ADDRESS, location)
        return str(nodes[0]["metadata"]["name"]) if nodes else location

    def api_servers(self) -> list[str]:
        """Return the peer of each API server, which may be this node."""
        found = addresses_of(self._slices.get("default", "kubernetes") or {})
        return [self.peer_at(address) for address in sorted(found) if not validate_ip_address(address)]

    def slices_at(self, locations: Iterable[str]) -> list[ObjView]:
        """Return the slices that have an endpoint at one of the locations."""
        return [
            endpoint_slice for location in locations for endpoint_slice in self._slices.by_index(BY_LOCATION, location)
        ]

    def endpoints_at(self, locations: Sequence[str]) -> list[Target]:
        """Return a few endpoints at a peer's locations: its name, and its address."""
        return endpoint_targets(self.slices_at(locations), locations, host_addresses=locations)

    def peers_with(self, addresses: Iterable[str]) -> set[str]:
        """Return the peers that have an endpoint with one of the addresses."""
        self._slices.add_index(BY_ADDRESS, addresses_of)  # on first use, because only large clusters need it
        found = (locations_at(address, self._slices.by_index(BY_ADDRESS, address)[:1]) for address in addresses)
        return {self.peer_at(location) for locations in found for location in locations}
