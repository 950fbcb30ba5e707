"""The command that opens a port, in the tool with which the administrator manages the firewall. Pure."""

import re
from dataclasses import replace

from windlass_hostlib.hostnet.inbound.model import Field, InSpans, Rule, protocol_spans
from windlass_hostlib.hostnet.inbound.walk import Decision

_UFW_RULES = ("ufw-user-input", "ufw6-user-input")
_ZONE = re.compile(r"(?:filter_)?IN_(?!policy_|allow-host-ipv6)(.+)")
"""The first such chain that a connection visits in firewalld is named after its zone."""


def opening_command(denial: Decision, protocol: str, port: int) -> str:
    """Return the shell command that lets everybody through a filter that has denied a connection."""
    found = denial.filter
    if any(chain in denial.visited for chain in _UFW_RULES):
        return f"ufw {'prepend ' if _must_precede(denial, protocol, port) else ''}allow {port}/{protocol}"
    if found.table.endswith(" firewalld") or "INPUT_ZONES" in denial.visited:
        zones = [match[1] for match in map(_ZONE.fullmatch, denial.visited) if match]
        options = f"{f'--zone={zones[0]} ' if zones else ''}--add-port={port}/{protocol}"
        return f"firewall-cmd {options} && firewall-cmd --permanent {options}"
    if found.tool == "nft":
        return f"nft insert rule {found.table} {found.entry} {protocol} dport {port} accept"
    table = "" if found.table == "filter" else f" -t {found.table}"
    return f"{found.tool.removesuffix('-nft')}{table} -I {found.entry} -p {protocol} --dport {port} -j ACCEPT"


def _must_precede(denial: Decision, protocol: str, port: int) -> bool:
    """Return whether a rule of ufw denies the port. `ufw allow` replaces only one with the same port and protocol."""
    rules = [rule for chain in _UFW_RULES for rule in denial.filter.chains.get(chain, ())]
    rule = denial.rule
    if rule is None or rule not in rules:
        return False
    other = "udp" if protocol == "tcp" else "tcp"
    return rule != _for_port(rule, protocol, port) or _for_port(rule, other, port) in rules


def _for_port(rule: Rule, protocol: str, port: int) -> Rule:
    conditions = InSpans(Field.PROTOCOL, protocol_spans([protocol])), InSpans(Field.PORT, ((port, port),))
    return replace(rule, conditions=conditions)
