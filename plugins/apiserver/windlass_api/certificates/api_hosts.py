"""The names and addresses under which clients reach an API server. No node gets a serving certificate for one.

One CA signs for API servers and for nodes, so such a certificate would let a node pose as the API server and collect
its clients' tokens. A server knows its own hosts from its certificate, and publishes them in a ConfigMap for the
others.
"""

import ipaddress
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.certificates import BUILT_IN_HOSTS, certified_hosts
from windlass.plugin.interfaces.authn import ObjectReader

NAMESPACE = "kube-system"
PREFIX = "apiserver-hosts-"
HOSTS_KEY = "hosts"
RESERVED = "clients reach an API server there (--tls-san)"
"""Why a join is rejected, unless it comes from `API_SERVER_USER`."""
Address = ipaddress.IPv4Address | ipaddress.IPv6Address


class HostSet:
    """DNS names and addresses, which are compared as the most lenient TLS client would."""

    def __init__(self, hosts: Iterable[str], ranges: Iterable[str] = ()) -> None:
        self._names = [_labels(host) for host in hosts]
        self._ranges = [ipaddress.ip_network(cidr) for cidr in ranges]

    def __contains__(self, host: object) -> bool:
        """Return whether a certificate for `host` would be valid for a member. Both may have wildcards."""
        with suppress(ValueError):
            address = parse_address(str(host).rstrip("."))
            if any(address in network for network in self._ranges):
                return True
        labels = _labels(str(host))
        return any(_overlap(labels, name) for name in self._names)


def parse_address(text: str) -> Address:
    """Return an IP address.

    Go treats an IPv4-mapped address as the IPv4 address, so this does too. Raises ValueError.
    """
    address = ipaddress.ip_address(text)
    return getattr(address, "ipv4_mapped", None) or address


def _labels(host: str) -> list[str]:
    name = host.lower().rstrip(".")
    with suppress(ValueError):
        name = str(parse_address(name))
    return name.split(".")


def _overlap(first: list[str], second: list[str]) -> bool:
    if len(first) != len(second):
        return False
    return all(left == right or "*" in left or "*" in right for left, right in zip(first, second, strict=True))


def own_hosts(pki: Path) -> list[str]:
    """Return the hosts in the certificate of this machine's API server, which can be replaced while the server runs."""
    try:
        return certified_hosts((pki / "apiserver.crt").read_bytes())
    except FileNotFoundError:  # a server inside a test's process has none
        return []


def published_hosts(config_maps: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    """Yield the hosts that API servers have published among the ConfigMaps of `NAMESPACE`."""
    for config_map in config_maps:
        if config_map["metadata"]["name"].startswith(PREFIX):
            yield from (config_map.get("data") or {}).get(HOSTS_KEY, "").split()


def is_control_plane(node: Mapping[str, Any]) -> bool:
    """Return whether a Node has the role label, which a node cannot set itself."""
    return CONTROL_PLANE_LABEL in labels_of(node)


def addresses_of(node: Mapping[str, Any]) -> set[str]:
    """Return a Node's IP addresses, in canonical form."""
    found = set()
    for entry in (node.get("status") or {}).get("addresses") or ():
        with suppress(ValueError):  # a host's name
            found.add(str(parse_address(entry["address"])))
    return found


def server_addresses(reader: ObjectReader) -> list[str]:
    """Return the addresses of the API servers that are running."""
    subsets = (reader.get("endpoints", "default", "kubernetes") or {}).get("subsets") or ()
    return [address["ip"] for subset in subsets for address in subset.get("addresses") or ()]


def api_hosts(pki: Path, reader: ObjectReader, ranges: Iterable[str], node: str) -> HostSet:
    """Return the hosts of all API servers, running or not, for which `node` gets no certificate. `ranges` are added."""
    hosts = [*BUILT_IN_HOSTS, *own_hosts(pki), *server_addresses(reader)]
    hosts += published_hosts(reader.list("configmaps", NAMESPACE))
    for other in reader.list("nodes"):
        if is_control_plane(other) and other["metadata"]["name"] != node:
            hosts += addresses_of(other)
    return HostSet(hosts, ranges)
