"""The nftables table that lets a pod send only from its own addresses. Pure.

NetworkPolicies and the exceptions of `metadata.py` know a pod by its address. With the capability NET_RAW, which
containers have by default, a pod could send from another one, or claim it with ARP or neighbour discovery. Only a table
of the family `bridge` sees the link on which a frame arrived, so each pod's link has a chain there.
"""

import ipaddress
from collections.abc import Collection, Iterable, Mapping

from windlass_network.bridge.plan import host_interface, mac_address
from windlass_network.bridge.ruleset import table_name

Chains = Mapping[str, str]
"""The rules of each link, by its name."""

LINK_LOCAL = "fe80::/10"
ADVERTISED = "icmpv6 type nd-neighbor-advert @th,64"
"""The target of a neighbour advertisement, to which a length is appended. nft has a name for it only since 1.0.9."""


def plan_chains(owners: Mapping[str, str], routers: Collection[str]) -> Chains:
    """Return the chains. `owners` has the sandbox of each address. Pods with an address in `routers` get none."""
    addresses: dict[str, list[str]] = {}
    for address, sandbox_id in sorted(owners.items()):
        addresses.setdefault(sandbox_id, []).append(address)
    return {
        host_interface(sandbox_id): "; ".join(_rules(mac_address(sandbox_id), own))
        for sandbox_id, own in addresses.items()
        if not any(address in routers for address in own)
    }


def _rules(mac: str, addresses: Iterable[str]) -> list[str]:
    # The rules of the family `inet` do not see a frame with a VLAN tag, but its receiver accepts the tag 0.
    rules = [f"ether saddr != {mac} drop", "ether type != { ip, ip6, arp } drop"]
    for address in addresses:
        rules += _ipv6_rules(address) if ":" in address else _ipv4_rules(address)
    return [*rules, "drop"]


def _ipv4_rules(address: str) -> list[str]:
    return [f"ip saddr {address} accept", f"arp saddr ip {address} accept"]


def _ipv6_rules(address: str) -> list[str]:
    """No policy knows a pod's link-local address, so that is only for neighbour discovery and multicast."""
    number = int(ipaddress.IPv6Address(address))
    senders = f"ip6 saddr {{ {address}, {LINK_LOCAL}, :: }}"
    return [
        "icmpv6 type { nd-router-advert, nd-redirect } drop",
        f"{ADVERTISED},128 != {number:#x} {ADVERTISED},16 != 0xfe80 drop",
        f"{senders} icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept",
        f"{senders} ip6 daddr ff00::/8 accept",
        f"ip6 saddr {address} ip6 daddr != {LINK_LOCAL} accept",
    ]


def removal(bridge: str) -> str:
    """Return the commands that remove the table if it exists."""
    return f"add table {_table(bridge)}\ndelete table {_table(bridge)}\n"


def changes(bridge: str, present: Chains | None, wanted: Chains) -> str:
    """Return the commands of one transaction. If `present` is None, they replace the table."""
    table = _table(bridge)
    lines = []
    if present is None:
        present = {}
        lines += [
            f"{removal(bridge)}add table {table}",
            f"add map {table} links {{ type ifname : verdict; }}",
            f"add chain {table} prerouting {{ type filter hook prerouting priority -300; iifname vmap @links; }}",
        ]
    for link in present.keys() - wanted.keys():
        lines += [f'delete element {table} links {{ "{link}" }}', f"delete chain {table} {link}"]
    for link, rules in wanted.items():
        if link not in present:
            lines += [f"add chain {table} {link}", f'add element {table} links {{ "{link}" : jump {link} }}']
        if rules != present.get(link):
            lines += [f"flush chain {table} {link}", f"table {table} {{ chain {link} {{ {rules}; }}; }}"]
    return "".join(f"{line}\n" for line in lines)


def _table(bridge: str) -> str:
    """Return the name of the driver's other table in this family, so that one monitor watches both."""
    return f"bridge {table_name(bridge)}"
