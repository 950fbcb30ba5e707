# ruff: noqa: INP001 - the scripts in this folder import it
"""Let Docker's published ports reach what listens on the container's loopback address.

Docker forwards to the container's own address, so a Compose port such as `127.0.0.1:5432:5432` would stay closed.
"""

import json
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Interface
from pathlib import Path
from typing import Any

from machine import StartError, run

RULES = """
table ip container-host-ports {{
    chain guard {{
        type filter hook prerouting priority raw;
        iifname "{link}" ip daddr 127.0.0.0/8 drop
        iifname "{link}" ip saddr 127.0.0.0/8 drop
    }}
    chain prerouting {{
        type nat hook prerouting priority dstnat + 50;
        ip saddr {network} ip saddr != {gateway} return
        iifname "{link}" ip daddr {address} meta l4proto {{ tcp, udp }} dnat to 127.0.0.1
    }}
}}
"""
"""The rules of Services come earlier. The host connects from the gateway, and other containers are left out."""


@dataclass(frozen=True, slots=True)
class Uplink:
    """The link of the container's default route."""

    name: str
    address: IPv4Interface
    gateway: IPv4Address


def read_uplink() -> Uplink:
    """Return the link that Docker has created. Raises StartError."""
    links = json.loads(run("ip", "-json", "-details", "address", "show"))
    routes = json.loads(run("ip", "-json", "-4", "route", "show", "default"))
    return find_uplink(links, routes)


def find_uplink(links: list[dict[str, Any]], routes: list[dict[str, Any]]) -> Uplink:
    """Choose from the output of `ip`. Raises StartError if the container has no network of its own."""
    # On the host's network, Windlass would change the host's firewall, and the rules would expose its loopback address.
    is_host = any(link["ifname"] == "docker0" for link in links)
    gateways = {route["dev"]: route["gateway"] for route in routes if "gateway" in route}
    for link in links:
        is_own = not is_host and link.get("linkinfo", {}).get("info_kind") == "veth"
        entries = [entry for entry in link["addr_info"] if entry["family"] == "inet"]
        if is_own and entries and link["ifname"] in gateways:
            address = IPv4Interface((entries[0]["local"], entries[0]["prefixlen"]))
            return Uplink(link["ifname"], address, IPv4Address(gateways[link["ifname"]]))
    raise StartError("this container is not on a bridge network with IPv4; create it again without `--network`")


def forward_to_loopback(uplink: Uplink) -> None:
    """Send the host's connections to loopback, unless a Service takes them. Raises StartError."""
    rules = RULES.format(
        link=uplink.name, address=uplink.address.ip, network=uplink.address.network, gateway=uplink.gateway
    )
    run("nft", "-f", "-", text=rules)
    Path("/proc/sys/net/ipv4/conf", uplink.name, "route_localnet").write_text("1")
