"""The addresses with which a Service receives traffic, and those to which it forwards it."""

import ipaddress
from collections.abc import Callable, Iterator

from windlass.apimachinery.meta import annotations_of, key_of
from windlass.apimachinery.names import canonical_ip, validate_ip_address
from windlass.apimachinery.types import ObjView
from windlass.plugin.interfaces.proxy import NODE_ADDRESSES, balancer_records
from windlass.registry.commit import PendingWrite
from windlass_api.tenancy.writers import may_write_in

SHARING_KEY = "/allow-shared-ip"
"""The end of MetalLB's annotations with which Services share an address."""


def _added(write: PendingWrite, values_of: Callable[[ObjView], set[str]]) -> list[str]:
    return sorted(values_of(write.new or {}) - values_of(write.old or {}))


def _external_ips(service: ObjView) -> set[str]:
    return set(map(canonical_ip, (service.get("spec") or {}).get("externalIPs") or ()))


def _status_ips(service: ObjView) -> set[str]:
    entries = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return {canonical_ip(entry["ip"]) for entry in entries if entry.get("ip")}


def _sharing_keys(service: ObjView) -> set[str]:
    return {value for key, value in annotations_of(service).items() if key.endswith(SHARING_KEY) and value}


def _ports(service: ObjView) -> set[str]:
    return {f"{port['port']}/{port['protocol']}" for port in (service.get("spec") or {}).get("ports") or ()}


def _balanced_ports(service: ObjView) -> set[str]:
    return _ports(service) if (service.get("spec") or {}).get("type") == "LoadBalancer" else set()


def _is_on_nodes(service: ObjView) -> bool:
    return bool(_status_ips(service) and balancer_records(service).get(NODE_ADDRESSES))


def _node_addresses(write: PendingWrite) -> set[str]:
    return {
        canonical_ip(entry["address"])
        for node in write.backend.reader.list("nodes")
        for entry in (node.get("status") or {}).get("addresses") or ()
    }


def taken_addresses(write: PendingWrite) -> Iterator[str]:
    """Yield a reason for each address or port that a Service would take from its present user."""
    for field, values_of in (("spec.externalIPs", _external_ips), ("status.loadBalancer", _status_ips)):
        for address in _added(write, values_of):
            yield (
                f"{field}: {address} would capture the traffic of all namespaces for that address, so only a user with "
                "cluster-wide rights may add it; a Service of type LoadBalancer or NodePort gets an address of its own"
            )
    yield from _taken_external_ports(write)
    yield from _taken_balancer_shares(write)


def _taken_external_ports(write: PendingWrite) -> Iterator[str]:
    """Yield a reason for each external address that would get another port, unless the namespace has it alone."""
    addresses = _external_ips(write.new or {})
    ports = _added(write, _ports)
    if not addresses or not ports:
        return
    reader = write.backend.reader
    used = _node_addresses(write)
    for other in reader.list("services"):
        if other["metadata"]["namespace"] != write.namespace:
            used |= _external_ips(other) | _status_ips(other)
    for address in sorted(addresses & used):
        yield (
            f"spec.externalIPs: a node or another namespace also has {address}, so only a user with cluster-wide "
            f"rights may add port {ports[0]}"
        )


def _taken_balancer_shares(write: PendingWrite) -> Iterator[str]:
    keys = set(_added(write, _sharing_keys))
    # A new Service waits for a port that is in use, but an older one that already has the nodes' addresses would win.
    ports = set(_added(write, _balanced_ports)) if _is_on_nodes(write.old or {}) else set()
    for other in write.backend.reader.list("services") if keys or ports else ():
        namespace = other["metadata"]["namespace"]
        common_ports = ports & _balanced_ports(other) if _is_on_nodes(other) else set()
        if namespace == write.namespace or not (common_ports or keys & _sharing_keys(other)):
            continue
        if not may_write_in(write, namespace):
            what = f"port {min(common_ports)}" if common_ports else f"that value of {SHARING_KEY[1:]}"
            yield f"Service {key_of(other)} of another namespace has {what}; choose another one"


def _endpoint_ips(obj: ObjView) -> set[str]:
    """Return the addresses of an EndpointSlice or of Endpoints."""
    found = [address for endpoint in obj.get("endpoints") or () for address in endpoint["addresses"]]
    for subset in obj.get("subsets") or ():
        found += [entry["ip"] for field in ("addresses", "notReadyAddresses") for entry in subset.get(field) or ()]
    return {canonical_ip(address) for address in found if not validate_ip_address(address)}


def foreign_endpoints(write: PendingWrite) -> Iterator[str]:
    """Yield a reason for each added endpoint that is in the cluster, but is no pod of the namespace.

    A node counts too, because its firewall lets the cluster's traffic reach an endpoint.
    """
    added = _added(write, _endpoint_ips)
    if not added:
        return
    reader = write.backend.reader
    cidrs = [cidr for node in reader.list("nodes") for cidr in (node.get("spec") or {}).get("podCIDRs") or ()]
    cidrs += [cidr for ranges in reader.list("servicecidrs.networking.k8s.io") for cidr in ranges["spec"]["cidrs"]]
    networks = [ipaddress.ip_network(cidr, strict=False) for cidr in cidrs]
    own = {
        canonical_ip(entry["ip"])
        for pod in reader.list("pods", write.namespace)
        if pod["status"].get("phase") not in ("Succeeded", "Failed")
        for entry in pod["status"].get("podIPs") or ()
    }
    nodes = _node_addresses(write)
    for text in added:
        address = ipaddress.ip_address(text)
        if text not in own and (text in nodes or any(address in network for network in networks)):
            yield f"the endpoint {text} is an address in the cluster, but no pod of namespace {write.namespace} has it"
