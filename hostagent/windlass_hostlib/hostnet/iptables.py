"""Accepts a cluster's traffic in the iptables `filter` table, where Docker and ufw drop it.

An accept in another table cannot override a drop, so the rules have to be in this one. They live in chains named
`WINDLASS-*`. The jump to such a chain goes directly before the built-in chain's default: its policy, or its first
unconditional drop. So the administrator's specific rules still apply, and a chain that drops nothing is not touched.
"""

import ipaddress
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from windlass_hostlib.hostnet.tools import find_tool, run_tool
from windlass_hostlib.hostnet.traffic import SERVICE_CONNECTION_MARK, ClusterTraffic

PREFIX = "WINDLASS-"
HOOKS = {"INPUT": "IN", "FORWARD": "FWD", "OUTPUT": "OUT"}
"""Built-in chains and their short names: a chain's name has at most 28 characters."""
LOCK_WAIT = ("-w", "10")
_UNCONDITIONAL = re.compile(r'(?:-m comment --comment (?:"[^"]*"|\S+) )?-[jg] (\S+)')
_NEIGHBOUR_DISCOVERY = (135, 136)
_UFW_DEFAULTS = ("ufw-after-", "ufw6-after-")
"""These chains log a packet as blocked before the policy drops it."""


@dataclass(frozen=True, slots=True)
class FilterTable:
    """The policies of the built-in chains, and the rules of all chains without their `-A CHAIN`."""

    policies: Mapping[str, str]
    chains: Mapping[str, Sequence[str]]


def parse_table(listing: str) -> FilterTable:
    """Parse the output of `iptables -S`."""
    policies: dict[str, str] = {}
    chains: dict[str, list[str]] = {}
    for line in listing.splitlines():
        verb, chain, rest = [*line.split(" ", 2), "", ""][:3]
        if verb in {"-P", "-N", "-A"}:
            chains.setdefault(chain, [])
        if verb == "-P":
            policies[chain] = rest
        elif verb == "-A":
            chains[chain].append(rest)
    return FilterTable(policies, chains)


def chain_name(hook: str, bridge: str) -> str:
    """Return the name of a bridge's chain for a built-in chain."""
    return f"{PREFIX}{HOOKS[hook]}-{bridge}"


def accept_rules(traffic: ClusterTraffic, version: int) -> dict[str, list[str]]:
    """Return the rules for each built-in chain, spelled as `iptables -S` prints them."""
    bridge = traffic.bridge
    tunnel = traffic.tunnel
    services = f"-m connmark --mark {SERVICE_CONNECTION_MARK:#x}/{SERVICE_CONNECTION_MARK:#x}"
    matches = {
        "INPUT": [services, *_host_matches(traffic, version)],
        "OUTPUT": [*(f"-o {link}" for link in traffic.links), services],
        "FORWARD": [f"-i {bridge}", f"-o {bridge} -m conntrack --ctstate RELATED,ESTABLISHED,DNAT", services],
    }
    if traffic.udp_port:
        matches["INPUT"].append(f"-p udp -m udp --dport {traffic.udp_port}")
        matches["OUTPUT"].append(f"-p udp -m udp --sport {traffic.udp_port}")
    if tunnel is not None:
        matches["FORWARD"].append(f"-i {tunnel.link} -o {bridge}")
        for peer in _networks(tunnel.peers, version):
            matches["INPUT"].append(f"-s {peer} -p udp -m udp --dport {tunnel.port}")
            matches["OUTPUT"].append(f"-d {peer} -p udp -m udp --dport {tunnel.port}")
    sources = _networks([*traffic.remote_pods, *traffic.machines], version)
    matches["FORWARD"] += [f"-s {source} -o {bridge}" for source in sources]
    for pods in _networks(traffic.unbridged_pods, version):
        sent = f"-s {pods} -i veth+"
        received = f"-d {pods} -o veth+"
        matches["OUTPUT"].append(received)
        matches["FORWARD"] += [sent, f"{received} -m conntrack --ctstate RELATED,ESTABLISHED,DNAT"]
        matches["FORWARD"] += [f"-s {source} {received}" for source in sources]
        if tunnel is not None:
            matches["FORWARD"].append(f"-d {pods} -i {tunnel.link} -o veth+")
    return {hook: [f"{match} -j ACCEPT" for match in found] for hook, found in matches.items()}


def _host_matches(traffic: ClusterTraffic, version: int) -> Iterator[str]:
    """Yield the matches for what the cluster needs of the host itself. The host's own rules decide about the rest."""
    origins = [("", link) for link in traffic.links]
    origins += [(f"-s {pods} ", "veth+") for pods in _networks(traffic.unbridged_pods, version)]
    ports = [port for port in traffic.host_ports if not port.address or _networks([port.address], version)]
    for source, link in origins:
        yield f"{source}-i {link} -m conntrack --ctstate RELATED,ESTABLISHED"
        if version == 6:
            for kind in _NEIGHBOUR_DISCOVERY:
                yield f"{source}-i {link} -p ipv6-icmp -m icmp6 --icmpv6-type {kind}"
        for protocol, number, address in ports:
            target = f"-d {ipaddress.ip_network(address)} " if address else ""
            yield f"{source}{target}-i {link} -p {protocol} -m {protocol} --dport {number}"
    for machine in _networks(traffic.tunnel_machines, version):
        yield from (f"-s {machine} -i {link}" for link in traffic.links)


def _networks(texts: Iterable[str], version: int) -> list[str]:
    return sorted({str(network) for network in map(ipaddress.ip_network, texts) if network.version == version})


def _is_default_drop(table: FilterTable, rule: str) -> bool:
    """Return whether a rule drops every packet that nothing has accepted, itself or in the chain that it jumps to."""
    match = _UNCONDITIONAL.match(rule)
    if match is None:
        return False
    target = match[1]
    if target in {"DROP", "REJECT"} or target.startswith(_UFW_DEFAULTS):
        return True
    for inner in table.chains.get(target, ()):
        if inner.endswith("-j RETURN"):
            return False
        if _is_default_drop(table, inner):
            return True
    return False


def plan_accept(table: FilterTable, bridge: str, wanted: Mapping[str, Sequence[str]]) -> list[str]:
    """Return the iptables-restore commands that put the rules in place; none if they are in place or not needed."""
    commands: list[str] = []
    for hook, rules in wanted.items():
        chain = chain_name(hook, bridge)
        present = table.chains.get(hook, ())
        jump = f"-j {chain}"
        others = [rule for rule in present if rule != jump]
        position = next((index for index, rule in enumerate(others) if _is_default_drop(table, rule)), len(others))
        if position == len(others) and table.policies.get(hook, "ACCEPT") == "ACCEPT" and chain not in table.chains:
            continue
        if table.chains.get(chain) != rules:
            commands += [f":{chain} - [0:0]", *(f"-A {chain} {rule}" for rule in rules)]
        if not _is_placed(present, jump, position):
            commands += [f"-D {hook} {jump}"] * present.count(jump)
            commands.append(f"-I {hook} {position + 1} {jump}" if position < len(others) else f"-A {hook} {jump}")
    return commands


def _is_placed(rules: Sequence[str], jump: str, default: int) -> bool:
    """Return whether the jump precedes the default, with only other clusters' jumps in between."""
    if rules.count(jump) != 1 or rules.index(jump) > default:
        return False
    return all(rule.startswith(f"-j {PREFIX}") for rule in rules[rules.index(jump) : default + 1])


def plan_removal(table: FilterTable, bridge: str) -> list[str]:
    """Return the iptables-restore commands that remove a bridge's chains."""
    commands: list[str] = []
    for hook in HOOKS:
        chain = chain_name(hook, bridge)
        if chain in table.chains:
            commands += [f"-D {hook} -j {chain}"] * table.chains.get(hook, ()).count(f"-j {chain}")
            commands += [f"-F {chain}", f"-X {chain}"]
    return commands


def backends(version: int) -> list[str]:
    """Return the iptables commands to use for an IP version. A packet passes the nft and the legacy rules alike.

    The legacy command is used only if its table exists, because listing the table would create it.
    """
    base, family = ("iptables", "ip") if version == 4 else ("ip6tables", "ip6")
    legacy_tables = Path(f"/proc/thread-self/net/{family}_tables_names")
    found = [f"{base}-nft"] if find_tool(f"{base}-nft") else []
    if legacy_tables.exists() and "filter" in legacy_tables.read_text().split():
        found.append(f"{base}-legacy" if find_tool(f"{base}-legacy") else base)
    return found


def read_table(backend: str) -> FilterTable:
    """Read the `filter` table. Blocks. Raises NetworkDriverError."""
    return parse_table(run_tool(backend, *LOCK_WAIT, "-S"))


def commit(backend: str, commands: Sequence[str]) -> None:
    """Apply commands in one transaction, and keep all other rules. Blocks. Raises NetworkDriverError."""
    if commands:
        script = "\n".join(["*filter", *commands, "COMMIT", ""])
        run_tool(f"{backend}-restore", *LOCK_WAIT, "--noflush", stdin=script)
