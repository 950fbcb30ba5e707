"""Opens the host's firewall for a cluster's own traffic, and reports what only the administrator can open.

iptables (Docker, ufw) and firewalld have a place for other programs' rules. A hand-written nftables ruleset has none,
so it is only inspected. NetworkPolicies are not affected: their drops are in a table of their own, and a drop is final.

All functions block, work in the calling thread's network namespace, and are safe to repeat.
"""

import asyncio
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from windlass.errors import NetworkDriverError
from windlass_hostlib.hostnet import iptables
from windlass_hostlib.hostnet.tools import find_tool, run_tool
from windlass_hostlib.hostnet.traffic import SERVICE_CONNECTION_MARK, ClusterTraffic, HostPorts

IPTABLES_TABLES = ("filter", "nat", "mangle", "raw", "security")
FIREWALLD_PROGRAMS = ("firewalld", "firewall-cmd")
_BASE_CHAIN = re.compile(
    r"^\tchain (\S+) \{\n(?:\t\tcomment [^\n]*\n)?\t\ttype filter hook (input|forward) (.*?)\n\t\}",
    re.MULTILINE | re.DOTALL,
)
_DEFAULT_DROP = re.compile(r"policy drop;|^\t\t(?:(?:counter|log)\b.* )?(?:drop|reject)\b", re.MULTILINE)


def open_firewall(traffic: ClusterTraffic) -> list[str]:
    """Add the rules that are missing.

    Return, for each firewall that may still drop the traffic, what to do about it.
    """
    rules = partial(iptables.accept_rules, traffic)
    advice = partial(_iptables_advice, traffic)
    problems, handled = _open_iptables(traffic.bridge, traffic.versions, rules, advice)
    try:
        _sync_firewalld(traffic.bridge, traffic)
    except NetworkDriverError as error:
        options = " ".join(f"--change-interface={link}" for link in traffic.links)
        problems.append(f"firewalld may drop pod traffic ({error}). Run `firewall-cmd --zone=trusted {options}`.")
    return [*problems, *_inspect_nftables(traffic.versions, handled, partial(nftables_advice, traffic=traffic))]


def open_ports(server: HostPorts) -> list[str]:
    """Like `open_firewall`, for the ports of a server on the host. `close_firewall(server.name)` closes them."""
    rules = {"INPUT": [f"-p tcp -m tcp --dport {port} -j ACCEPT" for port in server.ports]}

    def advice(firewall: str, error: NetworkDriverError) -> str:
        ports = " and ".join(map(str, server.ports))
        return f"{firewall} may drop connections, and cannot be changed ({error}). Open the TCP ports {ports} in it."

    problems, handled = _open_iptables(server.name, server.versions, lambda _version: rules, advice)
    try:
        _sync_firewalld(server.name, server)
    except NetworkDriverError as error:
        problems.append(advice("firewalld", error))
    return [*problems, *_inspect_nftables(server.versions, handled, partial(nftables_port_advice, ports=server.ports))]


def _open_iptables(
    name: str,
    versions: Sequence[int],
    rules_of: Callable[[int], Mapping[str, Sequence[str]]],
    advice: Callable[[str, NetworkDriverError], str],
) -> tuple[list[str], set[str]]:
    """Add the rules of each IP version.

    Return the advice for each failure, and the nftables tables that are iptables'.
    """
    problems: list[str] = []
    handled: set[str] = set()
    for version in versions:
        for backend in iptables.backends(version):
            try:
                table = iptables.read_table(backend)
            except NetworkDriverError as error:
                if not backend.endswith("-nft"):  # nft rules that iptables cannot read are inspected with nft
                    problems.append(advice(backend, error))
                continue
            if backend.endswith("-nft"):
                handled |= {f"{'ip' if version == 4 else 'ip6'} {suffix}" for suffix in IPTABLES_TABLES}
            try:
                iptables.commit(backend, iptables.plan_accept(table, name, rules_of(version)))
            except NetworkDriverError as error:
                problems.append(advice(backend, error))
    return problems, handled


def close_firewall(bridge: str) -> None:
    """Remove all that `open_firewall` added for a bridge. Raises NetworkDriverError, after trying every firewall."""
    errors: list[str] = []
    for backend in (*iptables.backends(4), *iptables.backends(6)):
        try:
            table = iptables.read_table(backend)
        except NetworkDriverError:
            continue  # rules are only added to a table that can be read
        try:
            iptables.commit(backend, iptables.plan_removal(table, bridge))
        except NetworkDriverError as error:
            errors.append(str(error))
    try:
        _sync_firewalld(bridge, None)
    except NetworkDriverError as error:
        errors.append(f"firewalld: {error}")
    if errors:
        raise NetworkDriverError(f"the firewall rules of {bridge} were not removed: {'; '.join(errors)}")


def _sync_firewalld(bridge: str, traffic: ClusterTraffic | HostPorts | None) -> None:
    """Use a new thread, because the caller's may be running an event loop. It inherits the network namespace."""
    if not any(map(find_tool, FIREWALLD_PROGRAMS)):
        return
    from windlass_hostlib.hostnet.firewalld import sync_firewalld  # noqa: PLC0415 - the D-Bus library takes 3 MB

    with ThreadPoolExecutor(1) as pool:
        pool.submit(asyncio.run, sync_firewalld(bridge, traffic)).result()


def _iptables_advice(traffic: ClusterTraffic, backend: str, error: NetworkDriverError) -> str:
    rules = [f"FORWARD -i {traffic.bridge}", f"FORWARD -o {traffic.bridge}", f"INPUT -i {traffic.bridge}"]
    for pods in traffic.unbridged_pods:
        if (":" in pods) == backend.startswith("ip6"):
            rules += [f"FORWARD -s {pods} -i veth+", f"FORWARD -d {pods} -o veth+", f"INPUT -s {pods} -i veth+"]
    commands = "; ".join(f"{backend} -I {rule} -j ACCEPT" for rule in rules)
    return (
        f"{backend} rules may drop pod traffic, and cannot be changed ({error}). Fix that error, or run `{commands}`."
    )


def _inspect_nftables(
    versions: Sequence[int], handled: Collection[str], advice: Callable[[str, str], list[str]]
) -> list[str]:
    families = {"inet", *("ip" if version == 4 else "ip6" for version in versions)}
    problems: list[str] = []
    try:
        # `list tables` would fetch the elements of all sets, which include every endpoint of the cluster.
        for family, name in re.findall(r"^table (\S+) (\S+) \{", run_tool("nft", "list", "chains"), re.MULTILINE):
            table = f"{family} {name}"
            if family in families and table not in handled and not name.startswith(("windlass", "firewalld")):
                problems += advice(table, run_tool("nft", "--terse", "list", "table", family, name))
    except NetworkDriverError:
        return problems  # a missing nft is reported elsewhere, and a table may be deleted between the two commands
    return problems


def nftables_advice(table: str, listing: str, traffic: ClusterTraffic) -> list[str]:
    """Return what to run for a table whose chains drop by default and do not name the pods' links. Pure."""
    commands: list[str] = []
    for chain, hook, body in _BASE_CHAIN.findall(listing):
        if not _DEFAULT_DROP.search(body):
            continue
        if not _names_link(listing, body, "veth"):
            commands += [
                f"insert rule {table} {chain} {match} accept" for match in _unbridged_matches(table, hook, traffic)
            ]
        if _names_link(listing, body, traffic.bridge):
            continue
        links = ", ".join(f'"{link}"' for link in traffic.links)
        mark = f"{SERVICE_CONNECTION_MARK:#x}"
        matches = [f"iifname {{ {links} }}", f"ct mark & {mark} == {mark}"]
        if hook == "forward":
            matches.append(f'oifname "{traffic.bridge}"')
        elif traffic.tunnel is not None and traffic.tunnel.peers:
            matches.append(f"udp dport {traffic.tunnel.port}")
        elif traffic.udp_port:
            matches.append(f"udp dport {traffic.udp_port}")
        commands += [f"insert rule {table} {chain} {match} accept" for match in matches]
    return _rule_advice(table, "pod traffic", commands)


def nftables_port_advice(table: str, listing: str, ports: Sequence[int]) -> list[str]:
    """Return what to run for a table whose input chain drops by default and does not name the ports. Pure."""
    named = set(re.findall(r"\d+", " ".join(re.findall(r"dport (\{.*?\}|\S+)", listing))))
    closed = ", ".join(str(port) for port in ports if str(port) not in named)
    commands = [
        f"insert rule {table} {chain} tcp dport {{ {closed} }} accept"
        for chain, hook, body in _BASE_CHAIN.findall(listing)
        if closed and hook == "input" and _DEFAULT_DROP.search(body)
    ]
    return _rule_advice(table, "incoming connections", commands)


def _rule_advice(table: str, dropped: str, commands: Sequence[str]) -> list[str]:
    advice = (
        f"The nftables table `{table}` drops {dropped} by default. Run `nft '{'; '.join(commands)}'`, and add the same "
        "rules to its configuration file (usually /etc/nftables.conf)."
    )
    return [advice] if commands else []


def _unbridged_matches(table: str, hook: str, traffic: ClusterTraffic) -> Iterator[str]:
    for pods in traffic.unbridged_pods:
        family = "ip6" if ":" in pods else "ip"
        if table.split(maxsplit=1)[0] in {family, "inet"}:
            yield f'iifname "veth*" {family} saddr {pods}'
            if hook == "forward":
                yield f'oifname "veth*" {family} daddr {pods}'


def _names_link(listing: str, body: str, link: str) -> bool:
    """Return whether a chain has a rule for a link, by name or wildcard. If it jumps, the whole table counts."""
    text = listing if re.search(r"\b(jump|goto)\b", body) else body
    names = re.findall(r'"([^"]+)"', text)
    return any(name == link or (name.endswith("*") and link.startswith(name[:-1])) for name in names)
