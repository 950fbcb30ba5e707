"""The generation of a network namespace's nftables ruleset, which each transaction of any program increments.

Reading it takes one netlink request. Listing rules starts a process, so periodic checks list them only after a change.
"""

import socket
import struct

from windlass_network.nftables.library import NETLINK_NETFILTER

NEW_GENERATION = 0x0A0F
GET_GENERATION = 0x0A10
NLM_F_REQUEST = 1
HEADER = struct.Struct("=IHH12x")
"""The length, type and flags of struct nlmsghdr. Its other fields and struct nfgenmsg are zero in a request."""
NUMBER = struct.Struct("!4xI")
"""The first attribute of the response, NFTA_GEN_ID."""


def read_generation() -> int | None:
    """Return the generation in the calling thread's network namespace, or None if the kernel does not report it."""
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, NETLINK_NETFILTER) as netlink:
            netlink.send(HEADER.pack(HEADER.size, GET_GENERATION, NLM_F_REQUEST))
            response = netlink.recv(1024)  # the kernel responds before `send` returns
    except OSError:
        return None
    _, kind, _ = HEADER.unpack_from(response)
    return NUMBER.unpack_from(response, HEADER.size)[0] if kind == NEW_GENERATION else None
