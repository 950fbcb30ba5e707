"""Adds load balancer addresses to the node's link for a limited time.

The kernel removes them unless they are renewed. So a node whose agent is dead, or cannot reach the API server, stops responding
for an address that another node has taken over.
"""

import ipaddress
import socket
import struct
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Any

from pyroute2.netlink.exceptions import NetlinkError
from pyroute2.netlink.rtnl.ifaddrmsg import IFA_F_DEPRECATED, IFA_F_NODAD, IFA_F_PERMANENT

BROADCAST = b"\xff" * 6
ARP, ARP_REQUEST = 0x0806, 1
ADVERTISEMENT, OVERRIDE, LINK_ADDRESS_OPTION = 136, 0x20000000, (2, 1)
ALL_NODES = "ff02::1"


class LinkAddresses:
    """Tracks the addresses that it has added, and removes no others."""

    def __init__(self) -> None:
        self._held: set[str] = set()

    def announce(self, netlink: Any, node_ip: str, addresses: Collection[str], seconds: float) -> None:
        """Respond for exactly these addresses, for `seconds`. The host's own addresses are not changed."""
        wanted = set(addresses) - _host_addresses(netlink) - {node_ip}
        removed, self._held = self._held - wanted, wanted
        _release(netlink, node_ip, removed)
        _hold(netlink, node_ip, wanted, seconds)


def _host_addresses(netlink: Any) -> set[str]:
    """Return the addresses that `_hold` did not add, static or from DHCP: with its lifetime the host would lose them."""
    families = socket.AF_INET, socket.AF_INET6
    found = (address for family in families for address in netlink.get_addr(family=family))
    return {str(one.get_attr("IFA_ADDRESS")) for one in found if not _is_announced(one)}


def _is_announced(address: Any) -> bool:
    flags = address["flags"] & (IFA_F_PERMANENT | IFA_F_DEPRECATED)
    return bool(
        flags == IFA_F_DEPRECATED and address["prefixlen"] == (32 if address["family"] == socket.AF_INET else 128)
    )


def _hold(netlink: Any, node_ip: str, addresses: Collection[str], seconds: float) -> None:
    """Add or renew addresses on the link of the node's address, and notify the neighbours. Needs CAP_NET_ADMIN."""
    found = _link_of(netlink, node_ip)
    if found is None:
        return
    index, name, mac = found
    for address in addresses:
        # A preferred lifetime of 0 marks the address as deprecated, which is how `_is_announced` recognizes it.
        flags = {"flags": IFA_F_NODAD} if ":" in address else {}
        netlink.addr(
            "replace", index=index, address=address, prefixlen=128 if ":" in address else 32,
            preferred_lft=0, valid_lft=int(seconds), **flags,
        )  # fmt: skip
        if any(mac):
            _notify_neighbours(index, name, mac, address)


def _release(netlink: Any, node_ip: str, addresses: Iterable[str]) -> None:
    """Remove addresses, ignoring those that are already gone."""
    found = _link_of(netlink, node_ip)
    if found is None:
        return
    for address in addresses:
        with suppress(NetlinkError):  # its lifetime has expired
            netlink.addr("del", index=found[0], address=address, prefixlen=128 if ":" in address else 32)


def _link_of(netlink: Any, node_ip: str) -> tuple[int, str, bytes] | None:
    """Return index, name and hardware address of the interface that has the node's address."""
    family = socket.AF_INET6 if ":" in node_ip else socket.AF_INET
    for found in list(netlink.get_addr(family=family)):
        if found.get_attr("IFA_ADDRESS") == node_ip:
            (link,) = netlink.get_links(found["index"])
            mac = bytes.fromhex((link.get_attr("IFLA_ADDRESS") or "").replace(":", ""))
            return found["index"], link.get_attr("IFLA_IFNAME"), mac
    return None


def _notify_neighbours(index: int, name: str, mac: bytes, address: str) -> None:
    """Update the neighbours' caches with a gratuitous ARP or an unsolicited advertisement."""
    packed = ipaddress.ip_address(address).packed
    if len(packed) == 4:
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ARP)) as link:
            link.bind((name, 0))
            link.send(BROADCAST + mac + ARP.to_bytes(2, "big") + gratuitous_arp(mac, packed))
        return
    with socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6) as icmp:
        # Receivers discard neighbour discovery messages with any other hop limit (RFC 4861).
        icmp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
        icmp.sendto(unsolicited_advertisement(mac, packed), (ALL_NODES, 0, 0, index))


def gratuitous_arp(mac: bytes, address: bytes) -> bytes:
    """Return an ARP request of an address for itself (RFC 5227, section 3). Pure."""
    return struct.pack("!HHBBH", 1, 0x0800, 6, 4, ARP_REQUEST) + mac + address + bytes(6) + address


def unsolicited_advertisement(mac: bytes, address: bytes) -> bytes:
    """Return a neighbour advertisement (RFC 4861, section 4.4); the kernel fills in the checksum. Pure."""
    return struct.pack("!BBHI", ADVERTISEMENT, 0, 0, OVERRIDE) + address + bytes(LINK_ADDRESS_OPTION) + mac
