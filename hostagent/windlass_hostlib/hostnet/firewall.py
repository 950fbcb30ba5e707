"""Opens the host's firewall for a cluster's own traffic, and reports what only the administrator can open.

iptables (Docker, ufw) and firewalld have a place for other programs' rules. A hand-written nftables ruleset has none,
so it is only inspected. Of the host's own ports, pods get only those that the cluster needs.
NetworkPolicies are not affected: their drops are in a table of their own, and a drop is final.

All functions block, work in the calling thread's network namespace, and are safe to repeat.
"""

import asyncio
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

from windlass.errors import NetworkDriverError
from windlass_hostlib.hostnet import host_input, iptables
from windlass_hostlib.hostnet.inbound.model import Filter
from windlass_hostlib.hostnet.tools import find_tool, run_tool
from windlass_hostlib.hostnet.traffic import HOST_PORT_MARK, SERVICE_CONNECTION_MARK, ClusterTraffic, HostPorts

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
    tables = _other_tables(traffic.versions, handled)
    for table, listing in tables.items():
        problems += nftables_advice(table, listing, traffic)
    return [*problems, *_open_firewalld(traffic, needs_marks=any(map(_drops_input, tables.values())))]


def _open_firewalld(traffic: ClusterTraffic, *, needs_marks: bool) -> list[str]:
    """Make firewalld trust the cluster, after writing the table that limits that trust and sets the marks."""
    problems = []
    zones: list[Filter] = []
    try:
        zones = host_input.read_zones(traffic) if _has_firewalld() else []
        if zones or needs_marks:
            host_input.sync_table(traffic, zones)
    except NetworkDriverError as error:
        effect = "may not reach cluster DNS" if needs_marks else "can reach every port of the host despite firewalld"
        problems.append(f"Without an nftables table, pods {effect} ({error}).")
    try:
        is_running = _sync_firewalld(traffic.bridge, traffic)
        if not (is_running or zones or needs_marks or problems):  # during a reload, firewalld has no rules
            host_input.remove_table(traffic.bridge)
    except NetworkDriverError as error:
        options = " ".join(f"--change-interface={link}" for link in traffic.links)
        problems.append(f"firewalld may drop pod traffic ({error}). Run `firewall-cmd --zone=trusted {options}`.")
    return problems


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
    for table, listing in _other_tables(server.versions, handled).items():
        problems += nftables_port_advice(table, listing, server.ports)
    return problems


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
    try:
        host_input.remove_table(bridge)
    except NetworkDriverError as error:
        errors.append(str(error))
    if errors:
        raise NetworkDriverError(f"the firewall rules of {bridge} were not removed: {'; '.join(errors)}")


def _has_firewalld() -> bool:
    return any(map(find_tool, FIREWALLD_PROGRAMS))


def _sync_firewalld(bridge: str, traffic: ClusterTraffic | HostPorts | None) -> bool:
    """Use a new thread, because the caller's may be running an event loop. It inherits the network namespace."""
    if not _has_firewalld():
        return False
    from windlass_hostlib.hostnet.firewalld import sync_firewalld  # noqa: PLC0415 - the D-Bus library takes 3 MB

    with ThreadPoolExecutor(1) as pool:
        return pool.submit(asyncio.run, sync_firewalld(bridge, traffic)).result()


def _iptables_advice(traffic: ClusterTraffic, backend: str, error: NetworkDriverError) -> str:
    rules = iptables.accept_rules(traffic, 6 if backend.startswith("ip6") else 4)
    commands = "; ".join(f"{backend} -I {hook} {rule}" for hook in ("FORWARD", "INPUT") for rule in rules[hook])
    return (
        f"{backend} rules may drop pod traffic, and cannot be changed ({error}). Fix that error, or run `{commands}`."
    )


def _other_tables(versions: Sequence[int], handled: Collection[str]) -> dict[str, str]:
    """Return the listing of each nftables table that only the administrator can change."""
    families = {"inet", *("ip" if version == 4 else "ip6" for version in versions)}
    listings = {}
    # A missing nft is reported elsewhere, and a table may be deleted between the two commands.
    with suppress(NetworkDriverError):
        # `list tables` would fetch the elements of all sets, which include every endpoint of the cluster.
        for family, name in re.findall(r"^table (\S+) (\S+) \{", run_tool("nft", "list", "chains"), re.MULTILINE):
            table = f"{family} {name}"
            if family in families and table not in handled and not name.startswith(("windlass", "firewalld")):
                listings[table] = run_tool("nft", "--terse", "list", "table", family, name)
    return listings


def _drops_input(listing: str) -> bool:
    return any(hook == "input" and _DEFAULT_DROP.search(body) for _, hook, body in _BASE_CHAIN.findall(listing))


def nftables_advice(table: str, listing: str, traffic: ClusterTraffic) -> list[str]:
    """Return what to run for a table whose chains drop by default and do not name the pods' links. Pure."""
    commands: list[str] = []
    for chain, hook, body in _BASE_CHAIN.findall(listing):
        if not _DEFAULT_DROP.search(body):
            continue
        matches: list[str] = []
        if not _names_link(listing, body, "veth"):
            matches += _unbridged_matches(table, hook, traffic)
        if not _names_link(listing, body, traffic.bridge):
            matches += _link_matches(table, hook, traffic)
        commands += [f"insert rule {table} {chain} {match} accept" for match in matches]
    return _rule_advice(table, "pod traffic", commands)


def _link_matches(table: str, hook: str, traffic: ClusterTraffic) -> Iterator[str]:
    links = ", ".join(f'"{link}"' for link in traffic.links)
    yield from _origin_matches(table, hook, f"iifname {{ {links} }}", traffic.versions)
    yield _has_mark(SERVICE_CONNECTION_MARK)
    if hook == "forward":
        yield f'oifname "{traffic.bridge}"'
    elif traffic.tunnel is not None and traffic.tunnel.peers:
        yield f"udp dport {traffic.tunnel.port}"
    elif traffic.udp_port:
        yield f"udp dport {traffic.udp_port}"


def _origin_matches(table: str, hook: str, origin: str, versions: Sequence[int]) -> Iterator[str]:
    """Yield what to accept from pods. The ports that they need change, so the rule for those matches a mark."""
    if hook == "forward":
        yield origin
        return
    yield f"{origin} {_has_mark(HOST_PORT_MARK)}"
    if 6 in versions and not table.startswith("ip "):
        yield f"{origin} {host_input.NEIGHBOUR_DISCOVERY}"


def _has_mark(bit: int) -> str:
    return f"ct mark & {bit:#x} == {bit:#x}"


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
            versions = [6 if ":" in pods else 4]
            yield from _origin_matches(table, hook, f'iifname "veth*" {family} saddr {pods}', versions)
            if hook == "forward":
                yield f'oifname "veth*" {family} daddr {pods}'


def _names_link(listing: str, body: str, link: str) -> bool:
    """Return whether a chain has a rule for a link, by name or wildcard. If it jumps, the whole table counts."""
    text = listing if re.search(r"\b(jump|goto)\b", body) else body
    names = re.findall(r'"([^"]+)"', text)
    return any(name == link or (name.endswith("*") and link.startswith(name[:-1])) for name in names)
