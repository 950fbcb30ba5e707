"""Allocates subnets of a cluster CIDR to nodes. Pure."""

import ipaddress
from collections.abc import Iterable, Sequence

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
PREFIXES = {4: 24, 6: 64}


class ClusterRange:
    """A cluster CIDR divided into equal subnets. Each subnet is allocated to at most one node."""

    def __init__(self, network: Network, prefix: int) -> None:
        if prefix < network.prefixlen:
            raise ValueError(f"cluster CIDR {network} is smaller than one node's pod CIDR (/{prefix})")
        self.network = network
        self._prefix = prefix
        self._size = 1 << (network.max_prefixlen - prefix)
        self._count = 1 << (prefix - network.prefixlen)
        self._owners: dict[int, set[str]] = {}
        self._held: dict[str, set[int]] = {}
        self._next = 0

    def hold(self, node: str, cidrs: Iterable[str]) -> None:
        """Mark a node's CIDRs as in use. Invalid CIDRs and those outside this range are ignored."""
        for cidr in cidrs:
            for part in self._parts(cidr):
                self._owners.setdefault(part, set()).add(node)
                self._held.setdefault(node, set()).add(part)

    def release(self, node: str) -> None:
        """Free a node's subnets."""
        for part in self._held.pop(node, ()):
            owners = self._owners[part]
            owners.discard(node)
            if not owners:
                del self._owners[part]

    def neighbours(self, node: str) -> set[str]:
        """Return the other owners of a node's subnets."""
        return {other for part in self._held.get(node, ()) for other in self._owners[part]} - {node}

    def allocate(self, node: str) -> str | None:
        """Allocate the next free subnet, round-robin so that a freed one is reused last.

        Return None if none is free.
        """
        if len(self._owners) >= self._count:
            return None
        while self._next in self._owners:
            self._next = (self._next + 1) % self._count
        part = self._next
        self._next = (self._next + 1) % self._count
        self._owners[part] = {node}
        self._held.setdefault(node, set()).add(part)
        address_type = type(self.network.network_address)
        return f"{address_type(int(self.network.network_address) + part * self._size)}/{self._prefix}"

    def _parts(self, cidr: str) -> Sequence[int]:
        found = _network(cidr)
        if found is None or found.version != self.network.version:
            return ()
        base = int(self.network.network_address)
        end = int(self.network.broadcast_address)
        first = max(int(found.network_address), base)
        last = min(int(found.broadcast_address), end)
        return range((first - base) // self._size, (last - base) // self._size + 1) if first <= last else ()


def cluster_ranges(cidrs: Sequence[str]) -> list[ClusterRange]:
    """Build one range for each address family. Raises ValueError for an invalid CIDR or a repeated family."""
    networks = [ipaddress.ip_network(cidr) for cidr in cidrs]
    if len({network.version for network in networks}) != len(networks):
        raise ValueError("specify one cluster CIDR per IP family")
    return [ClusterRange(network, PREFIXES[network.version]) for network in networks]


def overlap(cidrs: Iterable[str], others: Iterable[str]) -> bool:
    """Return whether two nodes' ranges have an address in common."""
    ours = [network for network in map(_network, cidrs) if network]
    theirs = [network for network in map(_network, others) if network]
    return any(own.version == other.version and own.overlaps(other) for own in ours for other in theirs)


def _network(cidr: str) -> Network | None:
    try:
        return ipaddress.ip_network(cidr, strict=False)
    except ValueError:
        return None


def allocate_all(ranges: Sequence[ClusterRange], node: str) -> list[str]:
    """Allocate one subnet of each range to a node, or none at all."""
    found = [cidr for cidr in (part.allocate(node) for part in ranges) if cidr is not None]
    if len(found) == len(ranges):
        return found
    for part in ranges:
        part.release(node)
    return []
