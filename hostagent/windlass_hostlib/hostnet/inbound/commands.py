"""The command that opens a port, in the tool with which the administrator manages the firewall. Pure."""

import re
from dataclasses import replace

from windlass_hostlib.hostnet.inbound.model import Field, InSpans, Rule, protocol_spans
from windlass_hostlib.hostnet.inbound.walk import Decision

_UFW_RULES = ("ufw-user-input", "ufw6-user-input")
_ZONE = re.compile(r"(?:filter_)?IN_(?!policy_|allow-host-ipv6)(.+)")
"""The first such chain that a connection visits in firewalld is named after its zone."""


def opening_command(denial: Decision, protocol: str, port: int, source: str = "") -> str:
    """Return the shell command that lets a range, by default everybody, through a filter that denied a connection."""
    found = denial.filter
    if any(chain in denial.visited for chain in _UFW_RULES):
        must_precede = denial.rule in _ufw_rules(denial) if source else _must_precede(denial, protocol, port)
        allowed = f"from {source} to any port {port} proto {protocol}" if source else f"{port}/{protocol}"
        return f"ufw {'prepend ' if must_precede else ''}allow {allowed}"
    if found.table.endswith(" firewalld") or "INPUT_ZONES" in denial.visited:
        zones = [match[1] for match in map(_ZONE.fullmatch, denial.visited) if match]
        rule = f"rule family=ipv{found.version} source address={source} port port={port} protocol={protocol} accept"
        addition = f"--add-rich-rule='{rule}'" if source else f"--add-port={port}/{protocol}"
        options = f"--zone={zones[0]} {addition}" if zones else addition
        return f"firewall-cmd {options} && firewall-cmd --permanent {options}"
    if found.tool == "nft":
        origin = f" {'ip' if found.version == 4 else 'ip6'} saddr {source}" if source else ""
        return f"nft insert rule {found.table} {found.entry}{origin} {protocol} dport {port} accept"
    table = "" if found.table == "filter" else f" -t {found.table}"
    origin = f" -s {source}" if source else ""
    return f"{found.tool.removesuffix('-nft')}{table} -I {found.entry}{origin} -p {protocol} --dport {port} -j ACCEPT"


def _ufw_rules(denial: Decision) -> list[Rule]:
    return [rule for chain in _UFW_RULES for rule in denial.filter.chains.get(chain, ())]


def _must_precede(denial: Decision, protocol: str, port: int) -> bool:
    """Return whether a rule of ufw denies the port. `ufw allow` replaces only one with the same port and protocol."""
    rules = _ufw_rules(denial)
    rule = denial.rule
    if rule is None or rule not in rules:
        return False
    other = "udp" if protocol == "tcp" else "tcp"
    return rule != _for_port(rule, protocol, port) or _for_port(rule, other, port) in rules


def _for_port(rule: Rule, protocol: str, port: int) -> Rule:
    conditions = InSpans(Field.PROTOCOL, protocol_spans([protocol])), InSpans(Field.PORT, ((port, port),))
    return replace(rule, conditions=conditions)
