"""DNS zones, records and answers, independent of the wire format. Pure."""

import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass, field

Labels = tuple[str, ...]
"""The lower-case labels of a name. A tuple, so that a dot inside a label is not mistaken for a separator."""
Value = str | int
Address = ipaddress.IPv4Address | ipaddress.IPv6Address
Network = ipaddress.IPv4Network | ipaddress.IPv6Network
TTL_SECONDS = 5
"""The default of CoreDNS's `kubernetes` plugin."""
SPECIFICATION = "1.1.0"
NOERROR = 0
FORMERR = 1
SERVFAIL = 2
NXDOMAIN = 3
NOTIMP = 4
REFUSED = 5


@dataclass(frozen=True, slots=True)
class Zone:
    """The cluster's domain, the ranges of pods and Services, and the server's own addresses."""

    domain: str = "cluster.local"
    pod_ranges: Sequence[Network] = ()
    service_ranges: Sequence[Network] = ()
    servers: Sequence[str] = ()
    ttl: int = TTL_SECONDS

    @property
    def labels(self) -> Labels:
        """The labels of the domain."""
        return split_name(self.domain)

    def owns(self, address: Address) -> bool:
        """Return whether an address is in the range of pods or Services."""
        return is_within(address, self.pod_ranges) or is_within(address, self.service_ranges)


@dataclass(frozen=True, slots=True)
class Record:
    """One record. `values` are the type's fields in order: an address, a name, or priority, weight, port and target."""

    name: Labels
    type: str
    values: tuple[Value, ...]


@dataclass(frozen=True, slots=True)
class Answer:
    """The result of a lookup. `chase` is the target of a CNAME that still has to be resolved."""

    code: int = NOERROR
    records: Sequence[Record] = ()
    additional: Sequence[Record] = field(default=())
    chase: Labels = ()


def split_name(name: str) -> Labels:
    """Split a name into lower-case labels."""
    return tuple(label for label in name.lower().split(".") if label)


def is_within(address: Address, ranges: Sequence[Network]) -> bool:
    """Return whether an address is in one of the ranges."""
    return any(address.version == network.version and address in network for network in ranges)


def address_record(name: Labels, address: str) -> Record:
    """Build an A or AAAA record."""
    return Record(name, "AAAA" if ":" in address else "A", (address,))


def reverse_address(labels: Labels) -> Address | None:
    """Return the address that a complete name under in-addr.arpa or ip6.arpa stands for; None for all others."""
    try:
        if labels[-2:] == ("in-addr", "arpa") and len(labels) == 6:
            return ipaddress.IPv4Address(".".join(reversed(labels[:4])))
        if labels[-2:] == ("ip6", "arpa") and len(labels) == 34 and all(len(label) == 1 for label in labels[:32]):
            digits = "".join(reversed(labels[:32]))
            return ipaddress.IPv6Address(":".join(digits[at : at + 4] for at in range(0, 32, 4)))
    except ValueError:
        return None
    return None


def dashed(address: str) -> str:
    """Format an address as a label: 10-0-0-1, or fd00--1."""
    if ":" in address and "." in address:  # ::ffff:10.0.0.1, whose dots and colons would both become dashes
        address = ipaddress.IPv6Address(address).packed.hex(":", 2)
    text = address.replace(".", "-").replace(":", "-")
    # A host name's label cannot start or end with a dash.
    return ("0" if text.startswith("-") else "") + text + ("0" if text.endswith("-") else "")


def undashed(label: str) -> Address | None:
    """Parse a label that `dashed` has formatted. Return None for any other label."""
    for separator in (".", ":"):
        try:
            return ipaddress.ip_address(label.replace("-", separator))
        except ValueError:
            continue
    return None
