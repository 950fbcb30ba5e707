"""Finds the links and addresses through which other machines reach this host."""

import ipaddress
import json
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from windlass_hostlib.hostnet.tools import run_tool
from windlass_hostlib.hostnet.traffic import NODE_LINK

_INNER_LINK = re.compile(rf"lo|{NODE_LINK}|wlw.*|docker.*|br-[0-9a-f]{{12}}")
"""These lead only to the host itself, to other nodes, or to Docker's containers."""


@dataclass(frozen=True, slots=True)
class Outside:
    """The host's side that faces other machines."""

    links: Sequence[str]
    addresses: Sequence[str]


def read_outside(pod_ranges: Sequence[str]) -> Outside:
    """Query the kernel. Blocks. Raises NetworkDriverError."""
    return outside_of(json.loads(run_tool("ip", "-json", "address", "show", "up", "scope", "global")), pod_ranges)


def outside_of(links: Iterable[dict[str, Any]], pod_ranges: Sequence[str]) -> Outside:
    """Select from the output of `ip -json address`. Pure."""
    pods = [ipaddress.ip_network(text, strict=False) for text in pod_ranges]
    by_link: dict[str, list[str]] = {}
    for link in links:
        if _INNER_LINK.fullmatch(link.get("ifname", "lo")) or "NO-CARRIER" in link["flags"]:
            continue
        for entry in link.get("addr_info", ()):
            # A load balancer's address is added as a deprecated one, and moves between nodes.
            if "local" not in entry or entry.get("temporary") or entry.get("deprecated"):
                continue
            if not any(ipaddress.ip_address(entry["local"]) in network for network in pods):
                by_link.setdefault(link["ifname"], []).append(entry["local"])
    return Outside(list(by_link), [address for addresses in by_link.values() for address in addresses])
