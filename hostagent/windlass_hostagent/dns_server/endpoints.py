"""The endpoints of a Service that get DNS records. Pure."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of
from windlass_hostagent.dns_server.records import dashed
from windlass_hostagent.dns_server.view import UNREADY_FALLBACK


@dataclass(frozen=True, slots=True)
class Port:
    """A named port; an empty name has no SRV record of its own."""

    name: str
    protocol: str
    number: int


@dataclass(frozen=True, slots=True)
class Endpoint:
    """One address. `host` is its label under the Service: the pod's hostname, else the address with dashes."""

    host: str
    address: str
    ports: tuple[Port, ...]


def ports_of(items: Iterable[ObjView] | None) -> tuple[Port, ...]:
    """Return the ports of a Service or an EndpointSlice. Those without a valid number are skipped."""
    return tuple(
        Port(str(item.get("name") or "").lower(), str(item.get("protocol") or "TCP").lower(), int(item["port"]))
        for item in items or ()
        if 0 < (item.get("port") or 0) < 65536
    )


def endpoints_of(service: ObjView, slices: Sequence[ObjView]) -> list[Endpoint]:
    """Return the ready endpoints, or all of them if the Service has `publishNotReadyAddresses`."""
    everything = bool((service.get("spec") or {}).get("publishNotReadyAddresses"))
    found = _endpoints(slices, lambda conditions: everything or conditions.get("ready") is not False)
    if found or annotations_of(service).get(UNREADY_FALLBACK) != "true":
        return found
    return _endpoints(slices, lambda conditions: not conditions.get("terminating"))


def _endpoints(slices: Sequence[ObjView], is_listed: Callable[[ObjView], bool]) -> list[Endpoint]:
    found: dict[tuple[str, str], Endpoint] = {}
    for endpoint_slice in slices:
        if endpoint_slice.get("addressType") not in ("IPv4", "IPv6"):
            continue
        ports = ports_of(endpoint_slice.get("ports"))
        for host, address in _addresses(endpoint_slice, is_listed):
            known = found.get((host, address))
            merged = (*known.ports, *(port for port in ports if port not in known.ports)) if known else ports
            found[host, address] = Endpoint(host, address, merged)
    return list(found.values())


def _addresses(endpoint_slice: ObjView, is_listed: Callable[[ObjView], bool]) -> Iterator[tuple[str, str]]:
    for endpoint in endpoint_slice.get("endpoints") or ():
        if not is_listed(endpoint.get("conditions") or {}):
            continue
        for address in endpoint.get("addresses") or ():
            yield str(endpoint.get("hostname") or dashed(address)).lower(), str(address)
