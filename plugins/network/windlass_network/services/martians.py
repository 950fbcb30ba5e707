"""Detects addresses that are not valid forwarding targets. Pure, and fast: every endpoint is checked."""

import ipaddress
import socket
from collections.abc import Sequence
from functools import lru_cache

from windlass.apimachinery.cloud_metadata import METADATA_RANGES

METADATA = "an address of a cloud's metadata service"
Range = tuple[bytes, bytes]
"""The first and the last address in network byte order, so that they compare like numbers."""


@lru_cache(maxsize=64)
def ranges_of(cidrs: tuple[str, ...]) -> tuple[Range, ...]:
    """Parse networks. Raises ValueError."""
    networks = [ipaddress.ip_network(text, strict=False) for text in cidrs]
    return tuple((network[0].packed, network[-1].packed) for network in networks)


def is_within(text: str, cidrs: Sequence[str]) -> bool:
    """Return whether an address is in one of the networks."""
    packed = _packed(text)
    for first, last in ranges_of(tuple(cidrs)):  # noqa: SIM110 - a generator costs more than the comparisons
        if first <= packed <= last and len(packed) == len(first):
            return True
    return False


def is_address(text: str) -> bool:
    """Return whether the text is an IP address."""
    try:
        _packed(text)
    except OSError, ValueError:
        return False
    return True


def is_loopback(text: str) -> bool:
    """Return whether an address in canonical form is a loopback address."""
    return text.startswith("127.") or text == "::1"


def _packed(text: str) -> bytes:
    return socket.inet_pton(socket.AF_INET6 if ":" in text else socket.AF_INET, text)


def martian(text: str) -> str:
    """Return why an address is not a valid target, or ''."""
    if ":" in text:
        return _martian6(ipaddress.IPv6Address(text)) if is_address(text) else "not an IP address"
    try:
        packed = socket.inet_pton(socket.AF_INET, text)
    except OSError, ValueError:
        return "not an IP address"
    first = packed[0]
    if first == 127:
        return "a loopback address"
    if first == 169 and packed[1] == 254:
        return "a link-local address"
    if 224 <= first < 240:
        return "a multicast address"
    if first in {0, 255}:
        return "unspecified"
    return METADATA if is_within(text, METADATA_RANGES) else ""


def _martian6(address: ipaddress.IPv6Address) -> str:
    if address.ipv4_mapped is not None:
        return "an IPv4-mapped IPv6 address"
    traits = {
        "a loopback address": address.is_loopback,
        "a link-local address": address.is_link_local,
        "a multicast address": address.is_multicast,
        "unspecified": address.is_unspecified,
        METADATA: is_within(address.compressed, METADATA_RANGES),
    }
    return next((description for description, applies in traits.items() if applies), "")
