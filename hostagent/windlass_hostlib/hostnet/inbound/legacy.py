"""Detects changes of legacy iptables, which has neither notifications nor a generation, without starting a process."""

import ctypes
import socket
import struct
from pathlib import Path
from typing import NamedTuple

from windlass.libc import checked, libc

GET_INFO = 64
GET_ENTRIES = 65
INFO = struct.Struct("=32s48xI")
"""struct ipt_getinfo: the table's name, and the size of its entries."""
ENTRIES = struct.Struct("@32sI0Q")
"""The head of struct ipt_get_entries, with the same two fields."""
COUNTER_BYTES = 16
LENGTH = struct.Struct("=H")


class _Family(NamedTuple):
    """`length_at` and `counters_at` are offsets in struct ipt_entry or ip6t_entry."""

    name: str
    family: int
    level: int
    length_at: int
    counters_at: int


_FAMILIES = (
    _Family("ip", socket.AF_INET, socket.IPPROTO_IP, 90, 96),
    _Family("ip6", socket.AF_INET6, socket.IPPROTO_IPV6, 142, 152),
)


def read_legacy_rules() -> tuple[bytes, ...]:
    """Return the `filter` tables of the calling thread's network namespace, without counters. Raises OSError."""
    return tuple(_read_entries(family) for family in _FAMILIES if _has_table(family))


def _has_table(family: _Family) -> bool:
    """Return whether the table exists. Reading it would create it."""
    try:
        return b"filter" in Path(f"/proc/thread-self/net/{family.name}_tables_names").read_bytes().split()
    except FileNotFoundError:
        return False


def _read_entries(family: _Family) -> bytes:
    with socket.socket(family.family, socket.SOCK_DGRAM) as handle:

        def get(option: int, request: bytes) -> bytes:
            buffer = ctypes.create_string_buffer(request, len(request))
            length = ctypes.c_uint(len(request))
            result = libc.getsockopt(handle.fileno(), family.level, option, buffer, ctypes.byref(length))
            checked(result, f"cannot read {family.name}tables")
            return buffer.raw

        _, size = INFO.unpack(get(GET_INFO, INFO.pack(b"filter", 0)))
        entries = bytearray(get(GET_ENTRIES, ENTRIES.pack(b"filter", size) + bytes(size))[ENTRIES.size :])
    start = 0
    while start < size:
        counters = start + family.counters_at
        entries[counters : counters + COUNTER_BYTES] = bytes(COUNTER_BYTES)
        start += LENGTH.unpack_from(entries, start + family.length_at)[0] or size
    return bytes(entries)
