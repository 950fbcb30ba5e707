"""Choose the address ranges and the Node address of a local cluster so that they hide no network of the host."""

import ipaddress
import secrets
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain

from windlass.errors import ConfigError

CLUSTER_CIDR = "10.244.0.0/16"
NODE_CIDR = "10.243.0.0/16"
FALLBACK_POOLS = ("10.128.0.0/9", "10.0.0.0/9", "172.16.0.0/12", "198.18.0.0/15", "100.64.0.0/10")
"""Private and reserved ranges.

Each is searched from its end, because networks and container engines allocate from the start.
"""
MIN_PREFIX = 8
"""A shorter route is a default route in disguise, such as the 0.0.0.0/1 and 128.0.0.0/1 of a VPN."""


@dataclass(frozen=True, slots=True)
class UsedNetwork:
    """Addresses that the host can reach today. `source` is for messages; `link` is '' if there is none."""

    network: ipaddress.IPv4Network | ipaddress.IPv6Network
    source: str
    link: str = ""

    @classmethod
    def of(cls, text: str, source: str, link: str = "") -> UsedNetwork:
        """Parse an address with or without a prefix length. Raises ValueError."""
        return cls(ipaddress.ip_network(text, strict=False), source, link)


def reserved(ranges: Iterable[str]) -> list[UsedNetwork]:
    """Return the cluster's own ranges as networks to avoid. Raises ValueError."""
    return [UsedNetwork.of(text, f"range {text}") for text in ranges if text]


def find_overlap(cidr: str, used: Iterable[UsedNetwork]) -> UsedNetwork | None:
    """Return the first used network that shares an address with the range."""
    network = ipaddress.ip_network(cidr, strict=False)
    for entry in used:
        if entry.network.prefixlen >= MIN_PREFIX and entry.network.overlaps(network):
            return entry
    return None


def choose_range(preferred: str, used: Sequence[UsedNetwork], option: str) -> str:
    """Return the preferred range if it is free, else a free /16. Raises ConfigError that names the option."""
    return _first_free(chain((preferred,), _fallback_ranges()), used, option)


def choose_node_address(used: Sequence[UsedNetwork]) -> str:
    """Return a private address that nothing uses. Raises ConfigError."""
    ranges = map(ipaddress.IPv4Network, chain((NODE_CIDR,), _fallback_ranges()))
    return _first_free((str(network[host]) for network in ranges for host in range(1, 17)), used, "--node-ip")


def draw_node_address(used: Sequence[UsedNetwork]) -> str:
    """Return a random private address that nothing here uses. Raises ConfigError."""
    ranges = map(ipaddress.IPv4Network, chain((NODE_CIDR,), _fallback_ranges()))
    return _first_free(map(_random_address, ranges), used, "--node-ip")


def _random_address(network: ipaddress.IPv4Network) -> str:
    """Return a host address in a /16, outside the first /24, from which `choose_node_address` takes its own."""
    third_octet = 1 + secrets.randbelow(255)
    fourth_octet = 1 + secrets.randbelow(254)
    return str(network[256 * third_octet + fourth_octet])


def _first_free(candidates: Iterable[str], used: Sequence[UsedNetwork], option: str) -> str:
    for candidate in candidates:
        if find_overlap(candidate, used) is None:
            return candidate
    raise ConfigError(f"every private address range overlaps a network of this machine; choose one with {option}")


def _fallback_ranges() -> Iterator[str]:
    for pool in FALLBACK_POOLS:
        yield from map(str, reversed(list(ipaddress.IPv4Network(pool).subnets(new_prefix=16))))
