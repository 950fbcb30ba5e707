"""Host names, addresses and the records that they stand for. Pure."""

import re
from collections.abc import Iterable
from ipaddress import ip_address

from windlass_dns.provider import Record

DNS_PORT = 53
MAX_PORT = 65535
MAX_HOST_LENGTH = 230
"""A name has at most 253 characters, and those of markers and challenges are longer than the host."""
_LABEL = r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
_HOST = re.compile(rf"(\*\.)?({_LABEL}\.)*{_LABEL}")
_SERVER = re.compile(r"(?:\[(?P<ipv6>[0-9a-fA-F:.]+)\]|(?P<host>[-\w.]+))(?::(?P<port>[0-9]{1,5}))?", re.ASCII)


def is_host(text: str) -> bool:
    """Return whether text is a host or a wildcard. It has no underscore, so it is no marker and no challenge."""
    return len(text) <= MAX_HOST_LENGTH and bool(_HOST.fullmatch(text))


def is_wildcard(host: str) -> bool:
    """Return whether a host starts with `*.`."""
    return host.startswith("*.")


def is_within(name: str, domain: str) -> bool:
    """Return whether a name is a domain, or lies below it."""
    return name == domain or name.endswith(f".{domain}")


def wildcards_over(host: str) -> list[str]:
    """Return the other wildcards that cover a host. In DNS, a wildcard stands for any number of labels."""
    labels = host.split(".")
    first = 2 if is_wildcard(host) else 1
    return [".".join(["*", *labels[start:]]) for start in range(first, len(labels))]


def is_address(text: str) -> bool:
    """Return whether text is an IP address."""
    try:
        ip_address(text)
    except ValueError:
        return False
    return True


def is_target(text: str) -> bool:
    """Return whether a record can lead to text. A mistyped address is no name, and an address has no scope."""
    if is_address(text):
        return "%" not in text
    return is_host(text) and not is_wildcard(text) and not text.rpartition(".")[2].isdecimal()


def split_server(text: str) -> tuple[str, int]:
    """Return the host and the port of `HOST`, `HOST:PORT` or `[IPV6]:PORT`. Raises ValueError."""
    if is_address(text):
        return text, DNS_PORT
    found = _SERVER.fullmatch(text)
    if not found or not 0 < int(found["port"] or DNS_PORT) <= MAX_PORT:
        raise ValueError("must be HOST, HOST:PORT or [IPV6]:PORT")
    return found["ipv6"] or found["host"], int(found["port"] or DNS_PORT)


def normalized(record: Record) -> Record:
    """Return a record in the one spelling in which records are compared."""
    value = record.value
    if record.type == "CNAME":
        value = value.rstrip(".").lower()
    elif record.type == "AAAA" and is_address(value):
        value = str(ip_address(value))
    return Record(record.name.rstrip(".").lower(), record.type, value)


def records_for(host: str, targets: Iterable[str]) -> frozenset[Record]:
    """Return the records that lead a host to addresses or, without any, to a name. A CNAME must be the only record."""
    ordered = sorted(targets)
    addresses = [target for target in ordered if is_address(target)]
    if addresses:
        return frozenset(normalized(Record(host, "AAAA" if ":" in one else "A", one)) for one in addresses)
    return frozenset(normalized(Record(host, "CNAME", target)) for target in ordered[:1])
