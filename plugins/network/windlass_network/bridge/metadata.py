"""The nftables chains that keep pods from the cloud's metadata. Pure.

They match the way by which a packet arrives, so a pod is covered before it has an address. A reject is final, whatever
the table of the NetworkPolicies accepts. They see the destination after translation, so an add-on that redirects these
addresses to a proxy of its own still works.
"""

import ipaddress
from collections.abc import Iterable, Iterator, Sequence

from windlass.apimachinery import cloud_metadata
from windlass_hostlib.hostnet.ipam import Network
from windlass_network.host_routes import nft_matches, overlaps

CHAIN = "metadata"


def metadata_jumps(origins: Iterable[str], cluster_cidrs: Sequence[str]) -> Iterator[str]:
    """Yield the rules for the hooks `input` and `forward`. `origins` are nft matches for the packets of pods."""
    cluster = [ipaddress.ip_network(cidr, strict=False) for cidr in cluster_cidrs]
    ranges: list[Network] = [ipaddress.ip_network(cidr) for cidr in cloud_metadata.METADATA_RANGES]
    # Some of the IPv6 addresses are in popular private ranges.
    blocked = [network for network in ranges if not any(overlaps(network, own) for own in cluster)]
    for target in nft_matches("daddr", blocked):
        family = target.split()[0]
        for origin in origins:
            if " saddr " not in origin or f"{family} saddr " in origin:
                yield f"{origin} {target} jump {CHAIN}"


def metadata_chain(clients: Iterable[str]) -> list[str]:
    """Return the rules of the chain. `clients` are the addresses of the pods that are allowed."""
    return [
        "ct direction reply return",  # a cloud's health checks come from these addresses
        "meta l4proto { tcp, udp } th dport 53 return",  # its resolver is there too
        *(f"{match} return" for match in nft_matches("saddr", map(ipaddress.ip_network, clients))),
        "meta l4proto tcp reject with tcp reset",  # an SDK that looks for credentials gives up at once
        "reject with icmpx type admin-prohibited",
    ]
