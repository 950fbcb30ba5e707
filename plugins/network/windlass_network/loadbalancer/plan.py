"""Chooses a Service's addresses from the pools, and the node that announces them. Pure."""

import hashlib
import heapq
import ipaddress
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from windlass import ObjView
from windlass.apimachinery.meta import is_ready, key_of
from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.objects import labels_of, validate_ip_address
from windlass.plugin.interfaces.proxy import ANNOUNCED_BY, balancer_records
from windlass_network.loadbalancer.sharing import requested_addresses

EXCLUDED = "node.kubernetes.io/exclude-from-external-load-balancers"
STANDBYS = 2
"""With the announcing node they make three, so each can tell whether it is the one that is cut off."""
SERVICE_LABEL = "kubernetes.io/service-name"
API_ADDRESS_CLASS = "windlass.dev/api-address"
"""The class of the Service that `windlass up --api-address` creates. Its address is in no pool."""


class Pool(NamedTuple):
    """A range of addresses of one family, as numbers, both ends included."""

    version: int
    first: int
    last: int


class AllocationError(Exception):
    """A Service cannot get an address. The message is shown to its owner."""


def parse_pool(text: str) -> Pool:
    """Parse `10.0.0.0/28` or `10.0.0.10-10.0.0.20`. Raises ValueError."""
    if "-" in text:
        first, last = (ipaddress.ip_address(part.strip()) for part in text.split("-", 1))
    else:
        network = ipaddress.ip_network(text)
        first = network[0]
        last = network[-1]
    if first.version != last.version or int(first) > int(last):
        raise ValueError(f"{text} is not a valid range: expected FIRST-LAST in one IP family, lowest address first")
    if any(
        address.is_loopback or address.is_link_local or address.is_multicast or address.is_unspecified
        for address in (first, last)
    ):
        raise ValueError(f"{text}: a pool must not contain loopback, link-local, multicast or unspecified addresses")
    return Pool(first.version, int(first), int(last))


def is_ours(service: ObjView, own_class: str) -> bool:
    """Return whether a Service has type LoadBalancer and one of this controller's classes, or no class."""
    spec = service["spec"]
    has_own_class = (spec.get("loadBalancerClass") or own_class) == own_class or is_api_address(service)
    return spec.get("type") == "LoadBalancer" and has_own_class


def is_api_address(service: ObjView) -> bool:
    """Return whether a Service has the API's shared address. In another namespace, a tenant could claim any address."""
    has_class = service["spec"].get("loadBalancerClass") == API_ADDRESS_CLASS
    return bool(has_class and service["metadata"].get("namespace") == "kube-system")


def pools_for(service: ObjView, configured: Sequence[Pool]) -> Sequence[Pool]:
    """Return the pools that a Service may have addresses from."""
    if not is_api_address(service):
        return configured
    try:
        return [parse_pool(service["spec"].get("loadBalancerIP") or "")]
    except ValueError:
        return []


def balancer_ips(service: ObjView) -> list[str]:
    """Return the addresses that a Service has from a balancer."""
    ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return [entry["ip"] for entry in ingress if entry.get("ip")]


def node_ips(node: ObjView) -> list[str]:
    """Return a node's own addresses, which may lie in a pool."""
    return [
        entry["address"]
        for entry in (node.get("status") or {}).get("addresses") or ()
        if entry.get("type") != "Hostname"
    ]


def choose_addresses(
    service: ObjView, pools: Sequence[Pool], conflict: Callable[[str], str], shared: Sequence[str] = ()
) -> list[str]:
    """Return one address for each family of a Service that has a pool. Raises AllocationError.

    The preference is: a requested address, the present one, one of `shared`, the lowest free one. `conflict` returns ''
    for an address that the Service may use.
    """
    versions = [int(family[-1]) for family in service["spec"].get("ipFamilies") or ("IPv4",)]
    requested = requested_addresses(service)
    for address, source in requested.items():
        if not is_pooled(address, pools):
            raise AllocationError(f"{source} {address} is not in any address pool")
        if _version(address) not in versions:
            raise AllocationError(f"{source} {address} is not of a family in spec.ipFamilies")
        if reason := conflict(address):
            raise AllocationError(f"{source} {address} is already in use {reason}")
    if len(requested) > len(set(map(_version, requested))):
        raise AllocationError(f"{' and '.join(requested)} are requested, but a Service has one address per IP family")
    found = []
    for version in versions:
        wanted = [ip for ip in (*requested, *balancer_ips(service), *shared) if _version(ip) == version]
        kept = next((ip for ip in wanted if is_pooled(ip, pools) and not conflict(ip)), "")
        address = kept or _first_free([pool for pool in pools if pool.version == version], conflict)
        if address:
            found.append(address)
    if not found:
        raise AllocationError("the address pools have no free address" if pools else "no address pool is configured")
    return found


def _version(address: str) -> int:
    return 6 if ":" in address else 4


def is_pooled(address: str, pools: Iterable[Pool]) -> bool:
    """Return whether a text is an address of a pool."""
    if validate_ip_address(address):
        return False
    parsed = ipaddress.ip_address(address)
    return any(pool.version == parsed.version and pool.first <= int(parsed) <= pool.last for pool in pools)


def _first_free(pools: Iterable[Pool], conflict: Callable[[str], str]) -> str:
    """Return the lowest free address. It checks at most one address more than are taken."""
    for pool in pools:
        kind = ipaddress.IPv4Address if pool.version == 4 else ipaddress.IPv6Address
        for number in range(pool.first, pool.last + 1):
            text = str(kind(number))
            if not conflict(text):
                return text
    return ""


def candidates(service: ObjView, nodes: Iterable[ObjView], slices: Iterable[ObjView]) -> list[str]:
    """Return the nodes that can announce a Service: ready, not excluded, and with an endpoint if its policy is Local.

    The API's address stays on the control planes, which are often excluded from other load balancers. It leaves one
    whose API server has stopped, because the agent that forwards it may have stopped too.
    """
    eligible = {node["metadata"]["name"] for node in nodes if _can_announce(node, service)}
    if is_api_address(service):
        eligible = eligible & _nodes_with_endpoints(slices) or eligible
    elif service["spec"].get("externalTrafficPolicy") == "Local":
        eligible &= _nodes_with_endpoints(slices)
    return sorted(eligible)


def _nodes_with_endpoints(slices: Iterable[ObjView]) -> set[str]:
    return {
        str(endpoint.get("nodeName"))
        for endpoint_slice in slices
        for endpoint in endpoint_slice.get("endpoints") or ()
        if (endpoint.get("conditions") or {}).get("ready") is not False
    }


def _can_announce(node: ObjView, service: ObjView) -> bool:
    labels = labels_of(node)
    is_allowed = CONTROL_PLANE_LABEL in labels if is_api_address(service) else EXCLUDED not in labels
    return is_allowed and not node["metadata"].get("deletionTimestamp") and is_ready(node)


def elect(service: ObjView, eligible: Sequence[str]) -> str:
    """Return the announcing node: the current one while it is eligible, else one chosen by hash; '' for none.

    Moving an address breaks its connections, so it is not moved back to a node that recovers.
    """
    present = balancer_records(service).get(ANNOUNCED_BY, "")
    if present in eligible:
        return present
    return next(iter(_favourites(service, eligible)), "")


def _favourites(service: ObjView, nodes: Iterable[str]) -> list[str]:
    """Return the first nodes by rendezvous hashing, so that a change of other nodes does not change them."""
    uid = str(service["metadata"].get("uid"))
    return heapq.nlargest(STANDBYS, nodes, key=lambda node: hashlib.sha256(f"{uid} {node}".encode()).digest())


def elect_together(sharers: Sequence[tuple[ObjView, Sequence[str]]]) -> str:
    """Return the one node that announces Services that share an address, each given with its candidates; '' for none.

    The choice follows the oldest Service that is already announced, so a Service that joins does not move the address.
    """
    return elect(*_leader(sharers))


def elect_standbys(sharers: Sequence[tuple[ObjView, Sequence[str]]], announcing: str) -> list[str]:
    """Return the nodes that take over from `announcing`, in the order in which `elect_together` would choose them."""
    leader, eligible = _leader(sharers)
    return _favourites(leader, (node for node in eligible if node != announcing))


def _leader(sharers: Sequence[tuple[ObjView, Sequence[str]]]) -> tuple[ObjView, Sequence[str]]:
    """Return the Service whose choice the others follow, and the nodes to choose from."""
    servable = sorted((pair for pair in sharers if pair[1]), key=lambda pair: _seniority(pair[0]))
    if not servable:
        return {"metadata": {}}, ()
    leader, eligible = servable[0]
    common = set(eligible).intersection(*(nodes for _, nodes in servable))
    return leader, sorted(common) or eligible


def _seniority(service: ObjView) -> tuple[bool, str, str]:
    meta = service["metadata"]
    return ANNOUNCED_BY not in balancer_records(service), meta.get("creationTimestamp") or "", key_of(service)
