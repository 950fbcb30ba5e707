"""Asks the kernel which addresses this machine's traffic is waiting for. All functions block.

Service traffic that the kernel translates is in conntrack. nginx and the userspace proxy connect from sockets of their
own. The messages are decoded here because only two fields are needed, every round: pyroute2 would decode all of them.
"""

import os
import socket
import struct
from collections.abc import Iterator
from contextlib import closing
from itertools import islice

from windlass.plugin.hostfs.privileges import Ability, can

MAX_ENTRIES = 512
"""Per dump. A peer that gets much of the traffic also has many of the entries."""
BUFFER_BYTES = 32_768
TIMEOUT_SECONDS = 0.5

# linux/netlink.h
HEADER = struct.Struct("=IHHII")
ATTRIBUTE = struct.Struct("=HH")
NETLINK_SOCK_DIAG = 4
NETLINK_NETFILTER = 12
DUMP_REQUEST = 0x301
NLMSG_ERROR = 2
NLMSG_DONE = 3
NLA_TYPE_MASK = 0x3FFF
# linux/netfilter/nfnetlink_conntrack.h
CT_GET = 0x101
NFGENMSG = bytes(4)
CTA_TUPLE_REPLY = 2
CTA_STATUS = 3
CTA_STATUS_MASK = 26
CTA_TUPLE_IP = 1
CTA_IP_V4_SRC = 1
CTA_IP_V6_SRC = 3
IPS_SEEN_REPLY = 0x02
IPS_DST_NAT = 0x20
# linux/inet_diag.h
SOCK_DIAG_BY_FAMILY = 20
TCP_SYN_SENT = 2
DIAG_REQUEST = struct.Struct("=BBxxI48x")
DIAG_DESTINATION = 24


def unanswered_addresses() -> set[str]:
    """Return the destinations of connections that have had no response. Raises OSError."""
    found = {*_connecting(socket.AF_INET), *_connecting(socket.AF_INET6)}
    return found.union(_translated()) if can(Ability.NETWORK) else found


def _connecting(family: int) -> Iterator[str]:
    request = DIAG_REQUEST.pack(family, socket.IPPROTO_TCP, 1 << TCP_SYN_SENT)
    size = 4 if family == socket.AF_INET else 16
    for entry in _dump(NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, request):
        yield socket.inet_ntop(family, entry[DIAG_DESTINATION : DIAG_DESTINATION + size])


def _translated() -> Iterator[str]:
    mask = IPS_DST_NAT | IPS_SEEN_REPLY
    request = NFGENMSG + _number(CTA_STATUS, IPS_DST_NAT) + _number(CTA_STATUS_MASK, mask)
    for entry in _dump(NETLINK_NETFILTER, CT_GET, request):
        flow = _attributes(entry[len(NFGENMSG) :])
        if int.from_bytes(flow[CTA_STATUS]) & mask == IPS_DST_NAT:  # Linux before 5.15 ignores the filter
            addresses = _attributes(_attributes(flow[CTA_TUPLE_REPLY])[CTA_TUPLE_IP])
            yield socket.inet_ntop(entry[0], addresses.get(CTA_IP_V4_SRC) or addresses[CTA_IP_V6_SRC])


def _dump(protocol: int, message_type: int, request: bytes) -> list[bytes]:
    with closing(socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol)) as netlink:
        netlink.settimeout(TIMEOUT_SECONDS)
        netlink.send(HEADER.pack(HEADER.size + len(request), message_type, DUMP_REQUEST, 0, 0) + request)
        return list(islice(_entries(netlink), MAX_ENTRIES))


def _entries(netlink: socket.socket) -> Iterator[bytes]:
    while data := netlink.recv(BUFFER_BYTES):
        while data:
            length, message_type, *_ = HEADER.unpack_from(data)
            if message_type == NLMSG_DONE:
                return
            if message_type == NLMSG_ERROR:
                code = -struct.unpack_from("=i", data, HEADER.size)[0]
                raise OSError(code, os.strerror(code))
            yield data[HEADER.size : length]
            data = data[_aligned(length) :]


def _attributes(data: bytes) -> dict[int, bytes]:
    found = {}
    while data:
        length, kind = ATTRIBUTE.unpack_from(data)
        found[kind & NLA_TYPE_MASK] = data[ATTRIBUTE.size : length]
        data = data[_aligned(length) :]
    return found


def _number(kind: int, value: int) -> bytes:
    return ATTRIBUTE.pack(ATTRIBUTE.size + 4, kind) + value.to_bytes(4)


def _aligned(length: int) -> int:
    return (length + 3) & ~3
