"""Adds load balancer addresses to the node's link for a limited time.

The kernel removes them unless they are renewed. So a node whose agent is dead, or cannot reach the API server, stops
responding for an address that another node has taken over.
"""

import socket
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Any

from pyroute2.iproute import IPRoute
from pyroute2.netlink.exceptions import NetlinkError
from pyroute2.netlink.rtnl.ifaddrmsg import IFA_F_DEPRECATED, IFA_F_NODAD, IFA_F_PERMANENT

from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.services.neighbours import Link, notify_neighbours, query_neighbours


class LinkAddresses:
    """Tracks the addresses that it has added, and removes no others."""

    def __init__(self) -> None:
        self._held: set[str] = set()

    def announce(self, netlink: Any, node_ip: str, addresses: Collection[str], seconds: float) -> None:
        """Respond for exactly these addresses, for `seconds`. The host's own addresses are not changed."""
        wanted = set(addresses) - _host_addresses(netlink) - {node_ip}
        removed = self._held - wanted
        self._held = wanted
        _release(netlink, node_ip, removed)
        _hold(netlink, node_ip, wanted, seconds)


def extend_announced(node_ip: str, addresses: Collection[str], seconds: float, namespace: str = "") -> None:
    """Renew those addresses that an agent has announced and that have not expired. It adds none. Raises OSError."""
    with entered(namespace), IPRoute() as netlink, suppress(NetlinkError):
        announced = {str(entry.get_attr("IFA_ADDRESS")) for entry in netlink.get_addr() if _is_announced(entry)}
        _hold(netlink, node_ip, announced.intersection(addresses), seconds)


def claimed(netlink: Any, node_ip: str, addresses: Collection[str]) -> set[str]:
    """Return the addresses for which another machine responds on the link of the node's address. Needs CAP_NET_RAW."""
    link = _link_of(netlink, node_ip)
    return query_neighbours(link, addresses) if link is not None and any(link.mac) else set()


def _host_addresses(netlink: Any) -> set[str]:
    """Return the addresses that `_hold` did not add, static or from DHCP.

    With the lifetime that `_hold` sets, the host would lose them.
    """
    families = socket.AF_INET, socket.AF_INET6
    found = (address for family in families for address in netlink.get_addr(family=family))
    return {str(entry.get_attr("IFA_ADDRESS")) for entry in found if not _is_announced(entry)}


def _is_announced(address: Any) -> bool:
    flags = address["flags"] & (IFA_F_PERMANENT | IFA_F_DEPRECATED)
    return bool(
        flags == IFA_F_DEPRECATED and address["prefixlen"] == (32 if address["family"] == socket.AF_INET else 128)
    )


def _hold(netlink: Any, node_ip: str, addresses: Collection[str], seconds: float) -> None:
    """Add or renew addresses on the link of the node's address, and notify the neighbours. Needs CAP_NET_ADMIN."""
    link = _link_of(netlink, node_ip)
    if link is None:
        return
    for address in addresses:
        # A preferred lifetime of 0 marks the address as deprecated, which is how `_is_announced` recognizes it.
        flags = {"flags": IFA_F_NODAD} if ":" in address else {}
        netlink.addr(
            "replace",
            index=link.ifindex,
            address=address,
            prefixlen=128 if ":" in address else 32,
            preferred_lft=0,
            valid_lft=int(seconds),
            **flags,
        )
        if any(link.mac):
            notify_neighbours(link, address)


def _release(netlink: Any, node_ip: str, addresses: Iterable[str]) -> None:
    """Remove addresses, ignoring those that are already gone."""
    link = _link_of(netlink, node_ip)
    if link is None:
        return
    for address in addresses:
        with suppress(NetlinkError):  # its lifetime has expired
            netlink.addr("del", index=link.ifindex, address=address, prefixlen=128 if ":" in address else 32)


def _link_of(netlink: Any, node_ip: str) -> Link | None:
    """Return the interface that has the node's address."""
    family = socket.AF_INET6 if ":" in node_ip else socket.AF_INET
    for found in list(netlink.get_addr(family=family)):
        if found.get_attr("IFA_ADDRESS") == node_ip:
            (link,) = netlink.get_links(found["index"])
            mac = bytes.fromhex((link.get_attr("IFLA_ADDRESS") or "").replace(":", ""))
            return Link(found["index"], link.get_attr("IFLA_IFNAME"), mac)
    return None
