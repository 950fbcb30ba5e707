"""What crosses the border between a node's pods and the rest of the world. The agent decides, and the driver enforces.

The administrator's exceptions are annotations of the Namespace `kube-system`. A namespace's own labels would not do:
the user who creates a namespace chooses them.
"""

import ipaddress
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from typing import NamedTuple, Protocol, runtime_checkable

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apimachinery.names import validate_ip_address
from windlass_hostlib.hostnet.traffic import Port

SYSTEM_NAMESPACE = "kube-system"
TRUSTED_SOURCES = "windlass.dev/trusted-sources"
METADATA_NAMESPACES = "windlass.dev/metadata-namespaces"
MANAGER_PORT = Port("tcp", 10257)
_SERVICE_LABEL = "kubernetes.io/service-name"


class Exceptions(NamedTuple):
    """The administrator's exceptions. `invalid` are the trusted sources that are neither an address nor a range."""

    trusted_sources: tuple[str, ...]
    metadata_namespaces: frozenset[str]
    invalid: tuple[str, ...]


def read_exceptions(system: ObjView | None) -> Exceptions:
    """Read the annotations of `kube-system`. Commas or spaces separate their entries."""
    annotations = annotations_of(system) if system else {}
    sources = set()
    invalid = []
    for text in _entries(annotations.get(TRUSTED_SOURCES, "")):
        try:
            sources.add(str(ipaddress.ip_network(text.partition("%")[0], strict=False)))
        except ValueError:
            invalid.append(text)
    namespaces = _entries(annotations.get(METADATA_NAMESPACES, ""))
    return Exceptions(tuple(sorted(sources)), frozenset(namespaces), tuple(invalid))


def _entries(text: str) -> list[str]:
    return text.replace(",", " ").split()


def declared_ports(pod: ObjView) -> Iterator[Port]:
    """Yield the ports that a running pod declares on the host's own network."""
    spec = pod["spec"]
    if spec.get("hostNetwork") and (pod.get("status") or {}).get("phase") not in {"Succeeded", "Failed"}:
        for container in (*(spec.get("initContainers") or ()), *spec["containers"]):
            for port in container.get("ports") or ():
                yield Port(_protocol(port), port["containerPort"])


def endpoint_ports(endpoint_slice: ObjView, host_ips: Collection[str]) -> Iterator[Port]:
    """Yield the ports of a Service's endpoints on this host."""
    if _is_of_api(endpoint_slice):
        addresses = [""]  # behind a NAT, the API server's published address is not one of its host
    elif _SERVICE_LABEL in labels_of(endpoint_slice):
        addresses = [address for address in _addresses(endpoint_slice) if address in host_ips]
    else:
        return
    for address in addresses:
        for port in endpoint_slice.get("ports") or ():
            if 0 < (port.get("port") or 0) <= 65535:
                yield Port(_protocol(port), port["port"], address)


def api_server_addresses(endpoint_slice: ObjView) -> list[str]:
    """Return the addresses in a slice of the Service `kubernetes`, and none of any other."""
    if not _is_of_api(endpoint_slice):
        return []
    return [address for address in _addresses(endpoint_slice) if not validate_ip_address(address)]


def _is_of_api(endpoint_slice: ObjView) -> bool:
    service = labels_of(endpoint_slice).get(_SERVICE_LABEL)
    return (endpoint_slice["metadata"]["namespace"], service) == ("default", "kubernetes")


def _addresses(endpoint_slice: ObjView) -> Iterator[str]:
    return (address for endpoint in endpoint_slice.get("endpoints") or () for address in endpoint["addresses"])


def _protocol(port: ObjView) -> str:
    return str(port.get("protocol") or "TCP").lower()


@dataclass(frozen=True, slots=True)
class HostAccess:
    """Each field is sorted.

    Pods reach the host's `ports` whatever its firewall denies by default. `trusted_sources` are ranges of machines
    that may route to pods and cluster IPs. `metadata_clients` are the addresses of the pods that may reach the cloud's
    metadata. `routers` are those of the pods that may send from any address.
    """

    ports: tuple[Port, ...] = ()
    trusted_sources: tuple[str, ...] = ()
    metadata_clients: tuple[str, ...] = ()
    routers: tuple[str, ...] = ()


@runtime_checkable
class AccessControlling(Protocol):
    """Optional for a network driver: enforces a `HostAccess`."""

    async def set_access(self, access: HostAccess) -> None:
        """Return once it applies, or keep it for `setup`, which may come later. Raises NetworkDriverError."""
        ...


@runtime_checkable
class HostListening(Protocol):
    """Optional for a proxy driver: it forwards through sockets of the host, which pods must be able to reach."""

    def follow_ports(self, report: Callable[[Collection[Port]], None]) -> None:
        """Call `report` with all listening ports whenever they may have changed."""
        ...
