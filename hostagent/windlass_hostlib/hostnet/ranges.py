"""Check that a cluster's address ranges do not conflict. Pure."""

import ipaddress
from collections.abc import Sequence


def check_ranges(node_ip: str, pods: Sequence[str], services: Sequence[str]) -> None:
    """Raise ValueError, naming both ranges, if two ranges conflict."""
    known = [
        (kind, ipaddress.ip_network(text)) for kind, texts in (("pod", pods), ("service", services)) for text in texts
    ]
    for kind, network in known:
        for other, another in known:
            if kind < other and network.version == another.version and network.overlaps(another):
                raise ValueError(
                    f"{kind} range {network} overlaps {other} range {another}: choose ranges that do not overlap"
                )
        if node_ip and ipaddress.ip_address(node_ip) in network:
            raise ValueError(f"the node's own address {node_ip} lies in {kind} range {network}: choose another range")
