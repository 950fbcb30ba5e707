"""Decides from a machine's routes whether strangers could read what it sends to another node.

Only a private link and a VPN count as safe. No route shows who runs a router, so every router counts as a stranger's.
A public address, or one of a carrier's shared range, means that the link belongs to a provider and its other customers.
"""

import ipaddress
from collections.abc import Callable
from functools import cached_property
from typing import Any

from windlass.errors import ConfigError
from windlass_cluster.hosts import host_network
from windlass_cluster.hosts.addresses import MIN_PREFIX

Query = Callable[..., list[dict[str, Any]]]
"""Returns the result of `ip -json` with the given arguments on a machine. Raises ConfigError."""
VPN_KINDS = frozenset({"wireguard", "ovpn", "ovpn-dco", "xfrm", "vti", "vti6"})
PLAIN_TUNNEL_KINDS = frozenset({"vxlan", "geneve", "gre", "gretap", "ip6gre", "ip6gretap", "ipip", "ip6tnl", "sit"})


class Paths:
    """The paths from the machine that `query` runs on. The methods block."""

    def __init__(self, query: Query = host_network.query) -> None:
        self._query = query

    def exposure(self, own: str, peer: str) -> str:
        """Return why the traffic between the machine's address `own` and `peer` is exposed, or ''."""
        addresses = [ipaddress.ip_address(own), ipaddress.ip_address(peer)]
        if any(address.is_loopback for address in addresses):
            return ""
        route = self._route(own, peer)
        if route.get("type") == "local":
            return ""
        link = self._links.get(route.get("dev", ""), {})
        public = [address for address in addresses if address.is_global]
        if public:
            return f"{public[0]} is a public address"
        if not route:
            return f"there is no route from {own} to {peer}"
        if _is_vpn(link) and _has_address(link, own):
            return ""
        if not _is_direct(route) or "POINTOPOINT" in link.get("flags", ()):
            return f"a router is between {own} and {peer}"
        if _kind(link) in PLAIN_TUNNEL_KINDS:
            return f"{link['ifname']} is a tunnel without encryption"
        if not _has_address(link, own):  # the responses take another path
            return f"{own} is not on the link to {peer}"
        shared = [address for address in addresses if not address.is_private]
        return f"{shared[0]} is in a provider's shared range" if shared else ""

    def _route(self, own: str, peer: str) -> dict[str, Any]:
        try:
            return self._query("route", "get", "fibmatch", peer, "from", own)[0]
        except ConfigError, IndexError:
            return {}

    @cached_property
    def _links(self) -> dict[str, dict[str, Any]]:
        return {link["ifname"]: link for link in self._query("-details", "address", "show") if "ifname" in link}


def _kind(link: dict[str, Any]) -> str:
    return str(link.get("linkinfo", {}).get("info_kind", ""))


def _is_vpn(link: dict[str, Any]) -> bool:
    """Tailscale, `wireguard-go` and OpenVPN have TUN devices. A TAP device is a link like any other."""
    is_tun = _kind(link) == "tun" and link.get("link_type") != "ether"
    return is_tun or _kind(link) in VPN_KINDS


def _has_address(link: dict[str, Any], address: str) -> bool:
    listed = (entry["local"] for entry in link.get("addr_info", ()) if "local" in entry)
    return ipaddress.ip_address(address) in map(ipaddress.ip_address, listed)


def _is_direct(route: dict[str, Any]) -> bool:
    if route["dst"] == "default" or not route.keys().isdisjoint(("gateway", "via", "nexthops", "encap")):
        return False
    return ipaddress.ip_network(route["dst"]).prefixlen >= MIN_PREFIX
