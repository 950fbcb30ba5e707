"""The ports and addresses that other namespaces publish. A user's load balancer would take their traffic. Pure."""

from collections.abc import Iterable

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass.apimachinery.names import HOST_ADDRESS
from windlass.objects import annotations_of, canonical_ip
from windlass_hostlib.reachability.topology import internal_ips
from windlass_network.loadbalancer.sharing import ports_of
from windlass_network.services.martians import is_loopback


def external_ips(service: ObjView) -> list[str]:
    """Return a Service's `externalIPs` in their canonical form."""
    return [canonical_ip(address) for address in service["spec"].get("externalIPs") or ()]


def foreign_host_ports(
    namespace: str, services: Iterable[ObjView], pods: Iterable[ObjView], nodes: Iterable[ObjView]
) -> dict[str, str]:
    """Return the host ports of all namespaces but one, like `80/TCP`, with their users."""
    found: dict[str, str] = {}
    node_ips = {address for node in nodes for address in internal_ips(node)}
    for service in services:
        address = annotations_of(service).get(HOST_ADDRESS)
        has_host_ports = address is not None and not is_loopback(address)
        is_on_nodes = has_host_ports or not node_ips.isdisjoint(external_ips(service))
        if is_on_nodes and service["metadata"]["namespace"] != namespace:
            found |= dict.fromkeys(ports_of(service["spec"]), f"Service {key_of(service)}")
    for pod in pods:
        if pod["metadata"]["namespace"] == namespace or pod["status"].get("phase") in ("Succeeded", "Failed"):
            continue
        for container in (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"]):
            public = [port for port in container.get("ports") or () if not is_loopback(port.get("hostIP") or "")]
            found |= dict.fromkeys(ports_of({"ports": public}, "hostPort"), f"pod {key_of(pod)}")
    return found
