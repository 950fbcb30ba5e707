"""ARP and neighbour discovery on a node's link: announces an address, and asks whether another machine has it.

An IP firewall does not filter ARP, so a machine that has the address responds even if nothing else reaches it.
"""

import ipaddress
import socket
import struct
import time
from collections.abc import Collection, Iterator
from contextlib import ExitStack
from typing import NamedTuple

BROADCAST = b"\xff" * 6
ARP = 0x0806
ARP_REQUEST = 1
SOLICITATION = 135
ADVERTISEMENT = 136
OVERRIDE = 0x20000000
SOURCE_ADDRESS_OPTION = (1, 1)
TARGET_ADDRESS_OPTION = (2, 1)
ALL_NODES = "ff02::1"
SOLICITED_NODES = ipaddress.ip_address("ff02::1:ff00:0").packed[:13]
ARP_SENDER = slice(14, 18)
ADVERTISED_TARGET = slice(8, 24)
QUERY_SECONDS = 0.25
MAX_PACKETS = 4096
"""More than a socket buffers, and a limit if packets keep arriving."""


class Link(NamedTuple):
    """A network interface."""

    ifindex: int
    name: str
    mac: bytes


def notify_neighbours(link: Link, address: str) -> None:
    """Update the neighbours' caches with a gratuitous ARP or an unsolicited advertisement."""
    packed = ipaddress.ip_address(address).packed
    if len(packed) == 4:
        with _arp_socket(link) as arp:
            arp.sendto(gratuitous_arp(link.mac, packed), (link.name, ARP, 0, 0, BROADCAST))
        return
    with _icmp_socket(link) as icmp:
        icmp.sendto(unsolicited_advertisement(link.mac, packed), (ALL_NODES, 0, 0, link.ifindex))


def query_neighbours(link: Link, addresses: Collection[str]) -> set[str]:
    """Return the addresses for which another machine responds. Blocks for `QUERY_SECONDS`."""
    wanted = {ipaddress.ip_address(address).packed: address for address in addresses}
    with ExitStack() as stack:
        sockets = {
            size: stack.enter_context(_arp_socket(link) if size == 4 else _icmp_socket(link))
            for size in set(map(len, wanted))
        }
        for packed in wanted:
            _send_query(sockets[len(packed)], link, packed)
        time.sleep(QUERY_SECONDS)
        return {wanted[packed] for sock in sockets.values() for packed in _claims(sock) if packed in wanted}


def _send_query(sender: socket.socket, link: Link, address: bytes) -> None:
    if len(address) == 4:
        sender.sendto(arp_probe(link.mac, address), (link.name, ARP, 0, 0, BROADCAST))
    else:
        group = str(ipaddress.ip_address(SOLICITED_NODES + address[13:]))
        sender.sendto(solicitation(link.mac, address), (group, 0, 0, link.ifindex))


def _claims(receiver: socket.socket) -> Iterator[bytes]:
    """Yield the address that each received packet claims for its sender."""
    receiver.setblocking(False)
    for _ in range(MAX_PACKETS):
        try:
            packet = receiver.recv(128)
        except BlockingIOError:
            return
        if receiver.family == socket.AF_PACKET:
            yield packet[ARP_SENDER]
        elif packet[0] == ADVERTISEMENT:
            yield packet[ADVERTISED_TARGET]


def _arp_socket(link: Link) -> socket.socket:
    """Return a socket for the link's ARP packets. It does not receive those that this machine sends."""
    arp = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
    arp.bind((link.name, ARP))
    return arp


def _icmp_socket(link: Link) -> socket.socket:
    icmp = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
    icmp.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, link.name.encode())
    # Receivers discard neighbour discovery messages with any other hop limit (RFC 4861).
    icmp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
    icmp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_LOOP, 0)  # or this machine would respond to itself
    return icmp


def gratuitous_arp(mac: bytes, address: bytes) -> bytes:
    """Return an ARP request of an address for itself (RFC 5227, section 3). Pure."""
    return _arp_request(mac, address, address)


def arp_probe(mac: bytes, address: bytes) -> bytes:
    """Return an ARP request without a sender address, which changes no cache (RFC 5227, section 2.1.1). Pure."""
    return _arp_request(mac, bytes(4), address)


def _arp_request(mac: bytes, sender: bytes, target: bytes) -> bytes:
    return struct.pack("!HHBBH", 1, 0x0800, 6, 4, ARP_REQUEST) + mac + sender + bytes(6) + target


def solicitation(mac: bytes, address: bytes) -> bytes:
    """Return a neighbour solicitation (RFC 4861, section 4.3); the kernel fills in the checksum. Pure."""
    return struct.pack("!BBHI", SOLICITATION, 0, 0, 0) + address + bytes(SOURCE_ADDRESS_OPTION) + mac


def unsolicited_advertisement(mac: bytes, address: bytes) -> bytes:
    """Return a neighbour advertisement (RFC 4861, section 4.4); the kernel fills in the checksum. Pure."""
    return struct.pack("!BBHI", ADVERTISEMENT, 0, 0, OVERRIDE) + address + bytes(TARGET_ADDRESS_OPTION) + mac
