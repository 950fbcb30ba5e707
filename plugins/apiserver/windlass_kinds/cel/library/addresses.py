"""IP addresses and CIDRs."""

import re
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import ClassVar

from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.overloads import declare, overload, succeeds

_IP = "net.IP"
_CIDR = "net.CIDR"


@dataclass(frozen=True, slots=True)
class Ip:
    """An address."""

    cel_type: ClassVar[str] = _IP
    address: IPv4Address | IPv6Address


@dataclass(frozen=True, slots=True)
class Cidr:
    """An address with a prefix length. The bits after the prefix need not be zero."""

    cel_type: ClassVar[str] = _CIDR
    ip: Ip
    length: int


@overload(f"ip(string) -> {_IP}")
def _parse_ip(text: str) -> Ip:
    try:
        address = ip_address(text)
    except ValueError:
        raise EvaluationError(f'IP Address "{text}" parse error during conversion from string') from None
    if "%" in text:
        raise EvaluationError(f'IP address "{text}" with zone value is not allowed')
    if isinstance(address, IPv6Address) and address.ipv4_mapped is not None:
        raise EvaluationError(f'IPv4-mapped IPv6 address "{text}" is not allowed')
    return Ip(address)


@overload(f"cidr(string) -> {_CIDR}")
def _parse_cidr(text: str) -> Cidr:
    address, _, length = text.partition("/")
    ip = _parse_ip(address)
    if not re.fullmatch("0|[1-9][0-9]{0,2}", length) or int(length) > ip.address.max_prefixlen:
        raise EvaluationError(
            f'network address "{text}" parse error during conversion from string: invalid prefix length'
        )
    return Cidr(ip, int(length))


@overload("isLinkLocalMulticast() -> bool", on=_IP)
def _is_link_local_multicast(ip: Ip) -> bool:
    packed = ip.address.packed
    return packed[:3] == bytes((224, 0, 0)) if ip.address.version == 4 else packed[0] == 0xFF and packed[1] & 0x0F == 2


@overload("isGlobalUnicast() -> bool", on=_IP)
def _is_global_unicast(ip: Ip) -> bool:
    address = ip.address
    is_special = address.is_unspecified or address.is_loopback or address.is_multicast or address.is_link_local
    return not is_special and address.packed != b"\xff\xff\xff\xff"


@overload(f"masked() -> {_CIDR}", on=_CIDR)
def _masked(cidr: Cidr) -> Cidr:
    address = cidr.ip.address
    host_bits = address.max_prefixlen - cidr.length
    return Cidr(Ip(type(address)(int(address) >> host_bits << host_bits)), cidr.length)


@overload(f"containsIP({_IP}) -> bool", on=_CIDR)
def _contains_ip(cidr: Cidr, ip: Ip) -> bool:
    return ip.address.version == cidr.ip.address.version and _masked(Cidr(ip, cidr.length)) == _masked(cidr)


@overload(f"containsCIDR({_CIDR}) -> bool", on=_CIDR)
def _contains_cidr(cidr: Cidr, other: Cidr) -> bool:
    return cidr.length <= other.length and _contains_ip(cidr, other.ip)


declare("isIP(string) -> bool", succeeds(_parse_ip))
declare("ip.isCanonical(string) -> bool", lambda text: str(_parse_ip(text).address) == text)
declare(f"string({_IP}) -> string", lambda ip: str(ip.address))
declare("family() -> int", lambda ip: ip.address.version, on=_IP)
declare("isUnspecified() -> bool", lambda ip: ip.address.is_unspecified, on=_IP)
declare("isLoopback() -> bool", lambda ip: ip.address.is_loopback, on=_IP)
declare("isLinkLocalUnicast() -> bool", lambda ip: ip.address.is_link_local, on=_IP)
declare("isCIDR(string) -> bool", succeeds(_parse_cidr))
declare(f"string({_CIDR}) -> string", lambda cidr: f"{cidr.ip.address}/{cidr.length}")
declare(f"ip() -> {_IP}", lambda cidr: cidr.ip, on=_CIDR)
declare("prefixLength() -> int", lambda cidr: cidr.length, on=_CIDR)
declare("containsIP(string) -> bool", lambda cidr, text: _contains_ip(cidr, _parse_ip(text)), on=_CIDR)
declare("containsCIDR(string) -> bool", lambda cidr, text: _contains_cidr(cidr, _parse_cidr(text)), on=_CIDR)
