"""Relates EndpointSlices to the machines that their endpoints are on. Pure."""

from collections.abc import Collection, Iterable, Iterator, Sequence

from windlass.apimachinery.names import validate_ip_address
from windlass.apimachinery.types import ObjView
from windlass.tcp_probes import Target
from windlass_hostlib.reachability.detector import DISCARD_PORT

PROBED_ENDPOINTS = 2
"""Per peer and round. The second one covers for a pod that has just been deleted."""


def location_of(endpoint: ObjView) -> str:
    """Return an endpoint's node, or else its address. An API server has no node, but often a node's address."""
    return str(endpoint.get("nodeName") or next(iter(endpoint.get("addresses") or ()), ""))


def locations_of(endpoint_slice: ObjView) -> set[str]:
    """Return the locations of a slice's endpoints."""
    return {location_of(endpoint) for endpoint in _endpoints(endpoint_slice)}


def addresses_of(endpoint_slice: ObjView) -> set[str]:
    """Return the addresses of a slice's endpoints."""
    return {address for endpoint in _endpoints(endpoint_slice) for address in endpoint.get("addresses") or ()}


def locations_at(address: str, slices: Iterable[ObjView]) -> set[str]:
    """Return the locations of the endpoints that have an address."""
    return {
        location_of(end)
        for endpoint_slice in slices
        for end in _endpoints(endpoint_slice)
        if address in (end.get("addresses") or ())
    }


def without_unreachable(
    slices: Sequence[ObjView], unreachable: Collection[str], *, keeps_last: bool = True
) -> Sequence[ObjView]:
    """Return one Service's slices without the endpoints at these locations.

    With `keeps_last`, a slice stays whole unless each of its ports keeps a ready endpoint in its IP family. The verdict
    may be wrong, and an endpoint that may work is better than none.
    """
    if not unreachable:
        return slices
    reduced = [
        {
            **endpoint_slice,
            "endpoints": [
                endpoint for endpoint in _endpoints(endpoint_slice) if location_of(endpoint) not in unreachable
            ],
        }
        for endpoint_slice in slices
    ]
    if not keeps_last:
        return reduced
    served = {
        port
        for endpoint_slice in reduced
        if any(map(_is_ready, _endpoints(endpoint_slice)))
        for port in _ports(endpoint_slice)
    }
    return [less if _ports(whole) <= served else whole for whole, less in zip(slices, reduced, strict=True)]


def endpoint_targets(
    slices: Iterable[ObjView], locations: Collection[str], host_addresses: Collection[str]
) -> list[Target]:
    """Return a few ready endpoints at these locations.

    Those with one of the `host_addresses` are a last resort, because they say nothing about the pod network.
    """
    of_pods: dict[str, Target] = {}
    of_host: dict[str, Target] = {}
    for target in _targets(slices, locations):
        (of_host if target.address in host_addresses else of_pods).setdefault(target.address, target)
        if len(of_pods) == PROBED_ENDPOINTS:
            break
    return list((of_pods or of_host).values())


def _targets(slices: Iterable[ObjView], locations: Collection[str]) -> Iterator[Target]:
    for endpoint_slice in slices:
        numbers = (
            port.get("port") or 0 for port in endpoint_slice.get("ports") or () if port.get("protocol", "TCP") == "TCP"
        )
        number = next((number for number in numbers if 0 < number < 65536), DISCARD_PORT)
        for endpoint in _endpoints(endpoint_slice):
            if location_of(endpoint) in locations and _is_ready(endpoint):
                yield from (Target(ip, number) for ip in endpoint["addresses"][:1] if not validate_ip_address(ip))


def _endpoints(endpoint_slice: ObjView) -> Sequence[ObjView]:
    return endpoint_slice.get("endpoints") or ()


def _is_ready(endpoint: ObjView) -> bool:
    conditions = endpoint.get("conditions") or {}
    return conditions.get("ready") is not False and not conditions.get("terminating")


def _ports(endpoint_slice: ObjView) -> set[tuple[str, str]]:
    """Return the family and the name of each port. A headless Service may have none."""
    names = [port.get("name") or "" for port in endpoint_slice.get("ports") or ()] or [""]
    return {(endpoint_slice.get("addressType", ""), name) for name in names}
