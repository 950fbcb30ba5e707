"""IP addresses and CIDRs that programs may read in different ways.

One that could mean two things is rejected. One that is only not canonical gets a warning.
"""

import ipaddress
from collections.abc import Iterator, Sequence
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import invalid_each
from windlass.errors import FieldError


def validate_ip(text: str, path: str) -> list[FieldError]:
    """Check an IP address."""
    return invalid_each(path, text, names.validate_ip_address(text) or _ambiguities(text))


def optional_ip(text: str | None, path: str) -> list[FieldError]:
    """Check an IP address, unless it is absent or empty."""
    return validate_ip(text, path) if text else []


def validate_cidr(text: str, path: str) -> list[FieldError]:
    """Check a range of addresses."""
    return invalid_each(path, text, names.validate_cidr(text) or _ambiguities(text))


def _ambiguities(text: str) -> list[str]:
    if ":" not in text and "/" not in text:
        return []
    parsed = ipaddress.ip_interface(text)
    is_ambiguous = getattr(parsed.ip, "ipv4_mapped", None) is not None or parsed.ip != parsed.network.network_address
    return [spelling_problem(text)] if is_ambiguous else []


def address_warnings(holder: Any, *fields: str, path: str = "") -> list[str]:
    """Return the warnings for the addresses at dotted `fields` below `holder`, whose path is `path`.

    Lists are entered.
    """
    warnings = []
    for field in fields:
        for place, text in values_at(holder, field.split("."), path):
            problem = spelling_problem(text.strip())
            if problem:
                warnings.append(f"{place}: {problem}")
    return warnings


def values_at(value: Any, steps: Sequence[str], path: str) -> Iterator[tuple[str, Any]]:
    """Yield the path and the value of each field that `steps` lead to. Lists are entered."""
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from values_at(item, steps, f"{path}[{index}]")
    elif not steps:
        yield path.removeprefix("."), value
    elif value.get(steps[0]):
        yield from values_at(value[steps[0]], steps[1:], f"{path}.{steps[0]}")


def spelling_problem(text: str) -> str:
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
