"""Kubernetes' own functions: regular expressions, URLs, addresses, quantities. Importing the module registers them."""

import ipaddress
from collections.abc import Callable
from decimal import Decimal
from typing import Any
from urllib.parse import SplitResult, parse_qs, quote, urlsplit

from windlass.apimachinery.cel.errors import EvaluationError
from windlass.apimachinery.cel.functions import function, member
from windlass.apimachinery.cel.types import BOOL, DOUBLE, DYN, INT, LIST, STRING, Type
from windlass.apimachinery.quantity import QuantityError, parse_quantity
from windlass.apimachinery.structural.patterns import compiled

_LINK_LOCAL: dict[int, Any] = {4: ipaddress.ip_network("224.0.0.0/24"), 6: ipaddress.ip_network("ff02::/16")}
URL, IP, CIDR, QUANTITY = Type("kubernetes.URL"), Type("net.IP"), Type("net.CIDR"), Type("kubernetes.Quantity")


def _parses(read: Callable[[str], Any]) -> Callable[[str], bool]:
    def predicate(text: Any) -> bool:
        try:
            read(text)
        except (ValueError, EvaluationError):
            return False
        return True

    return predicate


@member("find", STRING)
def _find(text: Any, pattern: Any) -> str:
    found = compiled(pattern).search(text)
    return found.group() if found else ""


@member("findAll", LIST)
def _find_all(text: Any, pattern: Any, limit: int = -1) -> list[str]:
    found = [one.group() for one in compiled(pattern).finditer(text)]
    return found if limit < 0 else found[:limit]


@function("url", URL)
def _url(text: str) -> SplitResult:
    parts = urlsplit(text)
    if not (parts.scheme or text.startswith("/")):
        raise EvaluationError(f'URL parse error during conversion from string: parse "{text}": invalid URI for request')
    _ = parts.port  # raises ValueError for a port that is not a number
    return parts


function("isURL", BOOL)(_parses(_url))
member("getScheme", STRING)(lambda url: url.scheme)
member("getHost", STRING)(lambda url: url.netloc.rpartition("@")[2])
member("getHostname", STRING)(lambda url: url.hostname or "")
member("getPort", STRING)(lambda url: str(url.port or ""))
member("getEscapedPath", STRING)(lambda url: quote(url.path, safe="/%:@!$&'()*+,;=~"))
member("getQuery", DYN)(lambda url: parse_qs(url.query, keep_blank_values=True))


@function("ip", IP)
def _ip(text: Any) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    address = ipaddress.ip_address(text)
    if "%" in text or (isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped):
        raise EvaluationError(f"IP Address {text!r} parse error during conversion from string: zones and mapped addresses "
                              "are not allowed")  # fmt: skip
    return address


function("isIP", BOOL)(_parses(_ip))
function("ip.isCanonical", BOOL)(lambda text: str(_ip(text)) == text)
member("family", INT)(lambda address: address.version)
member("isUnspecified", BOOL)(lambda address: address.is_unspecified)
member("isLoopback", BOOL)(lambda address: address.is_loopback)
member("isLinkLocalMulticast", BOOL)(lambda address: address in _LINK_LOCAL[address.version])
member("isLinkLocalUnicast", BOOL)(lambda address: address.is_link_local)
member("isGlobalUnicast", BOOL)(
    lambda address: not (address.is_unspecified or address.is_loopback or address.is_multicast or address.is_link_local)
)


@function("cidr", CIDR)
def _cidr(text: Any) -> ipaddress.IPv4Interface | ipaddress.IPv6Interface:
    if "/" not in text:
        raise EvaluationError(f"CIDR {text!r} parse error during conversion from string: no prefix length")
    return ipaddress.ip_interface(text)


function("isCIDR", BOOL)(_parses(_cidr))
member("ip", IP)(lambda cidr: cidr.ip)
member("masked", CIDR)(lambda cidr: ipaddress.ip_interface(cidr.network))
member("prefixLength", INT)(lambda cidr: cidr.network.prefixlen)
member("containsIP", BOOL)(
    lambda cidr, address: (_ip(address) if isinstance(address, str) else address) in cidr.network
)


@member("containsCIDR", BOOL)
def _contains_cidr(cidr: Any, other: Any) -> bool:
    inner = (_cidr(other) if isinstance(other, str) else other).network
    return bool(inner.version == cidr.version and inner.subnet_of(cidr.network))


@function("quantity", QUANTITY)
def _quantity(text: Any) -> Decimal:
    try:
        return Decimal(parse_quantity(text))
    except QuantityError as error:
        raise EvaluationError(str(error)) from None


def _number(value: Any) -> Decimal:
    return value if isinstance(value, Decimal) else Decimal(value)


function("isQuantity", BOOL)(_parses(_quantity))
member("isInteger", BOOL)(lambda value: value == value.to_integral_value())
member("asInteger", INT)(lambda value: int(value))  # noqa: PLW0108 - as in functions.py
member("asApproximateFloat", DOUBLE)(lambda value: float(value))  # noqa: PLW0108
member("sign", INT)(lambda value: (value > 0) - (value < 0))
member("add", QUANTITY)(lambda value, other: value + _number(other))
member("sub", QUANTITY)(lambda value, other: value - _number(other))
member("isGreaterThan", BOOL)(lambda value, other: value > other)
member("isLessThan", BOOL)(lambda value, other: value < other)
member("compareTo", INT)(lambda value, other: (value > other) - (value < other))
