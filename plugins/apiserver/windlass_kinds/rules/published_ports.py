"""The ports that a Service or a pod template offers to other machines. Pure."""

import ipaddress
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apimachinery.names import HOST_ADDRESS
from windlass.apimachinery.types import ObjView
from windlass.plugin.interfaces.proxy import NODE_ADDRESSES, balancer_records

_WORKLOADS = {
    "v1": ("ReplicationController",),
    "apps/v1": ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet"),
    "batch/v1": ("Job", "CronJob"),
}
_WILDCARDS = {"": (4, 6), "0.0.0.0": (4,), "::": (6,)}  # noqa: S104 - compared, not bound


@dataclass(frozen=True, slots=True)
class Publication:
    """A port that clients dial. `protocol` is in lower case.

    It is served at `addresses`, or else at the node's addresses of the IP `versions`. With `is_on_node`, a node serves
    only those `addresses` that it has. With `is_on_listed`, it uses only the addresses that its Node lists.
    """

    port: int
    protocol: str
    versions: Sequence[int]
    addresses: Sequence[str] = ()
    is_on_node: bool = True
    is_on_listed: bool = False

    def addresses_on(self, node: ObjView, outside: Sequence[str]) -> list[str]:
        """Return where other machines dial it on a node that they reach at the addresses `outside`."""
        if not self.is_on_node:
            return list(self.addresses)
        listed = [entry["address"] for entry in (node.get("status") or {}).get("addresses") or ()]
        wanted = self.addresses or (listed if self.is_on_listed else outside)
        return [address for address in wanted if address in outside and _version_of(address) in self.versions]


def publications(obj: ObjView, node: ObjView) -> list[Publication]:
    """Return what a Service, a pod or a workload publishes on a node. Any other object publishes nothing.

    The node ports of a load balancer count only if its manifest names them, or if a proxy outside connects to them.
    """
    if _is_service(obj):
        return list(_of_service(obj))
    spec = _pod_spec(obj)
    if spec.get("nodeName") and spec["nodeName"] != node["metadata"]["name"]:
        return []
    if not (spec.get("nodeSelector") or {}).items() <= labels_of(node).items():
        return []
    versions = [_version_of(cidr) for cidr in (node.get("spec") or {}).get("podCIDRs") or ()]
    return list(_of_pod(spec, versions or [4]))


def publishes_ports(obj: ObjView) -> bool:
    """Return whether an object may publish a port on any node."""
    return any(_of_service(obj) if _is_service(obj) else _of_pod(_pod_spec(obj), (4, 6)))


def pod_spec_of(obj: ObjView) -> ObjView:
    """Return the spec of a pod, or of the pods that a workload creates."""
    spec: ObjView = obj.get("spec") or {}
    for key in ("jobTemplate", "template"):
        if key in spec:
            spec = spec[key].get("spec") or {}
    return spec


def _is_service(obj: ObjView) -> bool:
    return (obj.get("apiVersion"), obj.get("kind")) == ("v1", "Service")


def _pod_spec(obj: ObjView) -> ObjView:
    is_pod = (obj.get("apiVersion"), obj.get("kind")) == ("v1", "Pod")
    return pod_spec_of(obj) if is_pod or obj.get("kind") in _WORKLOADS.get(obj.get("apiVersion", ""), ()) else {}


def _of_pod(spec: ObjView, versions: Sequence[int]) -> Iterator[Publication]:
    if spec.get("hostNetwork"):  # its program decides where it listens
        return
    for container in (*(spec.get("initContainers") or ()), *(spec.get("containers") or ())):
        for port in container.get("ports") or ():
            host_ip = port.get("hostIP") or ""
            served = [version for version in versions if version in _WILDCARDS.get(host_ip, versions)]
            if port.get("hostPort"):
                yield from _on_host(Publication(port["hostPort"], _protocol_of(port), served), host_ip)


def _of_service(service: ObjView) -> Iterator[Publication]:
    spec = service["spec"]
    if spec.get("clusterIP") == "None" or spec.get("type") == "ExternalName":
        return
    versions = [6 if family == "IPv6" else 4 for family in spec.get("ipFamilies") or ["IPv4"]]
    host_address = annotations_of(service).get(HOST_ADDRESS)
    external = _canonical(spec.get("externalIPs") or ())
    for port in spec.get("ports") or ():
        own = Publication(port["port"], _protocol_of(port), versions)
        if host_address is not None:
            yield from _on_host(own, host_address)
        if port.get("nodePort") and _is_node_port_wanted(service, port):
            yield replace(own, port=port["nodePort"])
        if spec.get("type") == "LoadBalancer":
            yield from _of_balancer(service, own)
        if external:
            yield replace(own, addresses=external, is_on_node=False)


def _is_node_port_wanted(service: ObjView, port: ObjView) -> bool:
    if service["spec"].get("type") == "NodePort":
        return True
    if any(entry.get("ipMode") == "Proxy" or not entry.get("ip") for entry in _balancers(service)):
        return True
    # No field manager owns a port that the server has chosen.
    key = f'k:{{"port":{port["port"]},"protocol":"{_protocol_of(port).upper()}"}}'
    managed = (entry.get("fieldsV1") or {} for entry in service["metadata"].get("managedFields") or ())
    return any("f:nodePort" in fields.get("f:spec", {}).get("f:ports", {}).get(key, ()) for fields in managed)


def _balancers(service: ObjView) -> Sequence[ObjView]:
    status = service.get("status") or {}
    return (status.get("loadBalancer") or {}).get("ingress") or ()


def _on_host(port: Publication, host_ip: str) -> Iterator[Publication]:
    if host_ip in _WILDCARDS:
        yield port
    elif addresses := _canonical([host_ip]):
        yield replace(port, addresses=addresses)


def _of_balancer(service: ObjView, port: Publication) -> Iterator[Publication]:
    ingress = _balancers(service)
    addresses = _canonical([entry.get("ip") or "" for entry in ingress if entry.get("ipMode") != "Proxy"])
    has_node_addresses = bool(balancer_records(service).get(NODE_ADDRESSES))
    if addresses:
        yield replace(port, addresses=addresses, is_on_node=has_node_addresses)
    elif not ingress and not service["spec"].get("loadBalancerClass"):
        yield replace(port, is_on_listed=True)  # it is new, and gets these unless there is a pool


def _canonical(texts: Sequence[str]) -> list[str]:
    """Return the valid addresses that are not loopback."""
    found = []
    for text in texts:
        with suppress(ValueError):
            address = ipaddress.ip_address(text)
            if not address.is_loopback:
                found.append(str(address))
    return found


def _protocol_of(port: ObjView) -> str:
    return str(port.get("protocol") or "TCP").lower()


def _version_of(address: str) -> int:
    return 6 if ":" in address else 4
