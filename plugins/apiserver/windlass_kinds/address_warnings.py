"""Warnings about IP addresses and CIDRs that are valid, but that programs may read in different ways."""

import ipaddress
from typing import Any

from windlass.apimachinery.field_errors import invalid
from windlass_kinds.tolerated import tolerated, values_at


def address_warnings(holder: Any, *fields: str, path: str = "") -> list[str]:
    """Return the warnings for the addresses at dotted `fields` below `holder`, whose path is `path`.

    Lists are entered.
    """
    warnings = []
    for field in fields:
        for place, text in values_at(holder, field.split("."), path):
            problem = ambiguity(text.strip())
            if problem:
                warnings.append(_warning(place, text, problem))
    return warnings


def _warning(path: str, address: str, problem: str) -> str:
    parsed = ipaddress.ip_interface(address.strip())
    text = f"{path}: {problem}"
    if getattr(parsed.ip, "ipv4_mapped", None) or parsed.ip != parsed.network.network_address:
        return tolerated(invalid(path, address, problem), value=address, text=text)
    return text


def ambiguity(text: str) -> str:
    """Return why an address or a CIDR should be written differently; '' if it is canonical, or invalid."""
    if ":" not in text and "/" not in text:
        return ""
    try:
        parsed = ipaddress.ip_interface(text)
    except ValueError:
        return ""
    if mapped := getattr(parsed.ip, "ipv4_mapped", None):
        return f'non-standard IP address "{text}" is invalid in Kubernetes: use "{mapped}"'
    if parsed.ip != parsed.network.network_address:
        single = f"{parsed.ip}/{parsed.max_prefixlen}"
        return f'CIDR value "{text}" is ambiguous in this context (should be "{parsed.network}" or "{single}"?)'
    noun, canonical = ("CIDR value", parsed.network) if "/" in text else ("address", parsed.ip)
    if ":" in text and text != str(canonical):
        return f'IPv6 {noun} "{text}" should be in RFC 5952 canonical format ("{canonical}")'
    return ""
