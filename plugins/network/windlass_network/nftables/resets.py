"""Ends the TCP connections whose endpoint has left a Service with the annotation `windlass.dev/reset-connections`.

A client accepts only a reset with the right sequence number, which conntrack does not show. But it replies to a stray
SYN with an ACK (RFC 5961). Once the connection's conntrack entry is deleted, that ACK goes to the Service's new
endpoint or is refused, and either responds with the right reset. So this also reaches a client that only waits.
"""

import ipaddress
import socket
import struct
from collections.abc import Sequence

from windlass_network.services.frontends import Endpoint, family_of

SYN_ACK = 0x12
"""conntrack creates no entry for it. After a SYN or an ACK, the client's reply would not be translated."""
HEADER_WORDS = 5
HOPS = 64


def stray_syn(source: Endpoint, destination: Endpoint) -> bytes:
    """Return the IP packet. Pure."""
    addresses = b"".join(ipaddress.ip_address(end.address).packed for end in (source, destination))
    start = struct.pack("!HHIIBBH", source.port, destination.port, 0, 0, HEADER_WORDS << 4, SYN_ACK, 0)
    length = HEADER_WORDS * 4
    checksum = _checksum(addresses + struct.pack("!HH", socket.IPPROTO_TCP, length) + start)
    segment = start + struct.pack("!HH", checksum, 0)
    if family_of(source.address) == 6:
        return struct.pack("!IHBB", 6 << 28, length, socket.IPPROTO_TCP, HOPS) + addresses + segment
    # The kernel fills in the length and the checksum.
    return struct.pack("!BBHIBBH", 0x45, 0, 0, 0, HOPS, socket.IPPROTO_TCP, 0) + addresses + segment


def _checksum(data: bytes) -> int:
    return -int.from_bytes(data) % 0xFFFF


def provoke(connections: Sequence[tuple[Endpoint, Endpoint]]) -> None:
    """Send a stray SYN to each client, from the address that it has connected to. Raises OSError."""
    for client, target in connections:
        family = socket.AF_INET6 if family_of(client.address) == 6 else socket.AF_INET
        with socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_RAW) as raw:
            raw.sendto(stray_syn(target, client), (client.address, 0))
