"""Warnings about IP addresses and CIDRs that are valid, but that programs may read in different ways."""

import ipaddress
from collections.abc import Iterator, Sequence
from typing import Any


def address_warnings(holder: Any, *fields: str, path: str = "") -> list[str]:
    """Return the warnings for the addresses at dotted `fields` below `holder`, whose path is `path`. Lists are entered."""
    return [
        f"{place.removeprefix('.')}: {problem}"
        for field in fields
        for place, text in _values(holder, field.split("."), path)
        if (problem := ambiguity(text))
    ]


def ambiguity(text: str) -> str:
    """Return why an address or a CIDR should be written differently; '' if it is canonical, or invalid."""
    if ":" not in text and "/" not in text:
        return ""
    try:
        parsed = ipaddress.ip_interface(text)
    except ValueError:
        return ""
    if mapped := getattr(parsed.ip, "ipv4_mapped", None):
        return f'non-standard IP address "{text}" will be considered invalid in a future Kubernetes release: use "{mapped}"'
    if parsed.ip != parsed.network.network_address:
        single = f"{parsed.ip}/{parsed.max_prefixlen}"
        return f'CIDR value "{text}" is ambiguous in this context (should be "{parsed.network}" or "{single}"?)'
    noun, canonical = ("CIDR value", parsed.network) if "/" in text else ("address", parsed.ip)
    if ":" in text and text != str(canonical):
        return f'IPv6 {noun} "{text}" should be in RFC 5952 canonical format ("{canonical}")'
    return ""


def _values(value: Any, steps: Sequence[str], path: str) -> Iterator[tuple[str, str]]:
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from _values(item, steps, f"{path}[{index}]")
    elif not steps:
        yield path, value
    elif value.get(steps[0]):
        yield from _values(value[steps[0]], steps[1:], f"{path}.{steps[0]}")
