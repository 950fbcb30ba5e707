"""The ranges of cluster IPs and node ports. Pure, except for the random choice.

As in Kubernetes, the start of a range is kept for explicit requests: the API server's Service has the first address and
cluster DNS the tenth. Dynamic allocation uses the rest of the range until that is exhausted.
"""

import ipaddress
import random
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

type Network = ipaddress.IPv4Network | ipaddress.IPv6Network
NODE_PORTS = range(30_000, 32_768)
RANDOM_ATTEMPTS = 16


@dataclass(frozen=True, slots=True)
class ServiceRanges:
    """One range per address family, the cluster's first family first."""

    networks: tuple[Network, ...]

    @classmethod
    def parse(cls, cidrs: Sequence[str]) -> ServiceRanges:
        """Parse the ranges. Raises ValueError for an invalid CIDR, or for two of one family."""
        networks = tuple(ipaddress.ip_network(text) for text in cidrs)
        if len({network.version for network in networks}) != len(networks):
            raise ValueError(f"at most one service range of each address family: {', '.join(cidrs)}")
        return cls(networks)

    @property
    def families(self) -> list[str]:
        """Return the cluster's address families."""
        return [f"IPv{network.version}" for network in self.networks]

    def of_family(self, family: str) -> Network | None:
        """Return a family's range; None when the cluster has none."""
        return next((network for network in self.networks if f"IPv{network.version}" == family), None)


def family_of(address: str) -> str:
    """Return IPv4 or IPv6. Raises ValueError."""
    return f"IPv{ipaddress.ip_address(address).version}"


def usable(network: Network) -> range:
    """Return the allocatable addresses as integers, without the network and broadcast addresses."""
    first = int(network.network_address) + 1
    size = min(network.num_addresses, 1 << 20)
    return range(first, first + size - (2 if network.version == 4 else 1))


def is_usable(network: Network, address: str) -> bool:
    """Return whether an explicitly requested address may be allocated."""
    return int(ipaddress.ip_address(address)) in usable(network)


def candidate_addresses(network: Network, taken: Collection[str]) -> Iterator[str]:
    """Yield each free address once, in random order. Those at the start of the range come last."""
    numbers = usable(network)
    # The size of the band for explicit requests, by Kubernetes' formula (KEP-3070).
    static_band = min(max(16, len(numbers) // 16), 256) if len(numbers) > 16 else 0
    address_type = type(network.network_address)
    for part in (numbers[static_band:], numbers[:static_band]):
        for number in _shuffled(part):
            address = str(address_type(number))
            if address not in taken:
                yield address


def candidate_node_ports(taken: Collection[str]) -> Iterator[str]:
    """Yield free node ports to try, as `candidate_addresses` does."""
    # Kubernetes keeps the first 1/32 of the range, 86 ports, for explicit requests (KEP-3668).
    for part in (NODE_PORTS[86:], NODE_PORTS[:86]):
        yield from (str(number) for number in _shuffled(part) if str(number) not in taken)


def _shuffled(numbers: range) -> Iterator[int]:
    """Yield every number once: a few random picks, then a scan from a random start.

    This avoids shuffling a large range.
    """
    generator = random.SystemRandom()
    tried: set[int] = set()
    for _ in range(min(RANDOM_ATTEMPTS, len(numbers))):
        number = generator.choice(numbers)
        if number not in tried:
            tried.add(number)
            yield number
    start = generator.randrange(len(numbers)) if numbers else 0
    for offset in range(len(numbers)):
        number = numbers[(start + offset) % len(numbers)]
        if number not in tried:
            yield number
