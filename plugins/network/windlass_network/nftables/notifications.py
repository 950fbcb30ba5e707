"""A netlink socket for nftables' notifications, with a BPF filter that discards most of those about other tables.

Without the filter, each address that another program adds to its blocklist would wake this process. A datagram may have
several messages of one transaction, and classic BPF has no loops, so the filter decides by the first message.
"""

import array
import socket
import struct
import sys
from collections.abc import Sequence
from contextlib import suppress

from windlass_network.nftables.library import NETLINK_NETFILTER

NFTABLES_GROUP = 1 << 6
SO_ATTACH_FILTER = 26
SO_RCVBUFFORCE = 33
BUFFER_BYTES = 4 << 20

# Offsets in a message: struct nlmsghdr, struct nfgenmsg, and the first attribute, which is the table's name.
TYPE = 4
FAMILY = 16
GENERATION = 18
TABLE_NAME = 24
LENGTH_LOW, LENGTH_HIGH = (0, 1) if sys.byteorder == "little" else (3, 2)
ELEMENT_MESSAGES = (0x0A0C, 0x0A0E)
"""NFT_MSG_NEWSETELEM and NFT_MSG_DELSETELEM."""
IPTABLES_FAMILIES = (socket.AF_INET, socket.AF_INET6)

Instruction = tuple[int, int, int, int]
"""struct sock_filter: the opcode, how many instructions to skip if true and if false, and a constant."""
LOAD_BYTE = 0x30
LOAD_LENGTH = 0x80
SHIFT_LEFT = 0x64
ADD_X = 0x0C
COPY_TO_X = 0x07
IF_EQUAL = 0x15
IF_EQUAL_X = 0x1D
RETURN = 0x06
KEEP = (RETURN, 0, 0, 0xFFFFFFFF)
DISCARD = (RETURN, 0, 0, 0)
DISCARD_SINGLE_MESSAGE = (
    (LOAD_BYTE, 0, 0, LENGTH_HIGH),
    (SHIFT_LEFT, 0, 0, 8),
    (COPY_TO_X, 0, 0, 0),
    (LOAD_BYTE, 0, 0, LENGTH_LOW),
    (ADD_X, 0, 0, 0),
    (COPY_TO_X, 0, 0, 0),
    (LOAD_LENGTH, 0, 0, 0),
    (IF_EQUAL_X, 0, 1, 0),
    DISCARD,
)


def subscribe(table: str, *, with_iptables: bool) -> socket.socket:
    """Return a non-blocking socket for the changes of a table, and of iptables' `filter` tables. Raises OSError."""
    program = _program(table, with_iptables=with_iptables)
    code = array.array("B", b"".join(struct.pack("HBBI", *instruction) for instruction in program))
    notifications = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, NETLINK_NETFILTER)
    try:
        notifications.setsockopt(
            socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(program), code.buffer_info()[0])
        )
        notifications.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
        with suppress(PermissionError):  # in a user namespace, net.core.rmem_max is the limit
            notifications.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, BUFFER_BYTES)
        notifications.bind((0, NFTABLES_GROUP))
    except OSError:
        notifications.close()
        raise
    return notifications


def _program(table: str, *, with_iptables: bool) -> list[Instruction]:
    """Return the filter.

    It keeps a batch that starts with another table, because `flush ruleset` sends such batches.
    """
    program = _rule(KEEP, (TABLE_NAME, table.encode() + b"\0"))
    for message in ELEMENT_MESSAGES:
        program += _rule(DISCARD, (TYPE, struct.pack("=H", message)))
    for family in IPTABLES_FAMILIES if with_iptables else ():
        program += _rule(KEEP, (FAMILY, bytes([family])), (TABLE_NAME, b"filter\0"))
    return [*program, *DISCARD_SINGLE_MESSAGE, KEEP]


def _rule(verdict: Instruction, *expected: tuple[int, Sequence[int]]) -> list[Instruction]:
    """Return instructions that end with the verdict if the datagram has these bytes at these offsets."""
    rule = [verdict]
    for offset, value in reversed([pair for start, text in expected for pair in enumerate(text, start)]):
        rule = [(LOAD_BYTE, 0, 0, offset), (IF_EQUAL, 0, len(rule), value), *rule]
    return rule
