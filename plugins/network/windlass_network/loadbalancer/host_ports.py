"""The ports that other namespaces publish on the nodes. A load balancer there would take their traffic. Pure."""

from collections.abc import Iterable

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass.apimachinery.names import HOST_ADDRESS
from windlass.objects import annotations_of
from windlass_network.loadbalancer.sharing import ports_of
from windlass_network.services.martians import is_loopback


def foreign_host_ports(namespace: str, services: Iterable[ObjView], pods: Iterable[ObjView]) -> dict[str, str]:
    """Return the host ports of all namespaces but one, like `80/TCP`, with their users."""
    found: dict[str, str] = {}
    for service in services:
        address = annotations_of(service).get(HOST_ADDRESS)
        if address is not None and not is_loopback(address) and service["metadata"]["namespace"] != namespace:
            found |= dict.fromkeys(ports_of(service["spec"]), f"Service {key_of(service)}")
    for pod in pods:
        if pod["metadata"]["namespace"] == namespace or pod["status"].get("phase") in ("Succeeded", "Failed"):
            continue
        for container in (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"]):
            public = [port for port in container.get("ports") or () if not is_loopback(port.get("hostIP") or "")]
            found |= dict.fromkeys(ports_of({"ports": public}, "hostPort"), f"pod {key_of(pod)}")
    return found
