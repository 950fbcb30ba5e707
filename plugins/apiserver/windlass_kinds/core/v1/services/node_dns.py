"""The Service `kube-dns`.

It has no EndpointSlices in the API: each node's proxy forwards it to that node's DNS server.
"""

from collections.abc import Sequence

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import Obj, ObjView

NAMESPACE = "kube-system"
NAME = "kube-dns"
NODE_DNS = "windlass.dev/node-dns"
"""The annotation that distinguishes the built-in Service from an administrator's."""
PORTS = ({"name": "dns", "port": 53, "protocol": "UDP"}, {"name": "dns-tcp", "port": 53, "protocol": "TCP"})


def local_slices(service: ObjView, addresses: Sequence[str], node_name: str) -> list[Obj]:
    """Return EndpointSlices with a node's DNS addresses for the built-in Service, and none for any other."""
    metadata = service["metadata"]
    if (metadata["namespace"], metadata["name"]) != (NAMESPACE, NAME) or service["spec"].get("selector"):
        return []
    if annotations_of(service).get(NODE_DNS) != "true":
        return []
    return [
        {
            "metadata": {
                "name": f"{NAME}-{index}",
                "namespace": NAMESPACE,
                "labels": {"kubernetes.io/service-name": NAME},
            },
            "addressType": "IPv6" if ":" in address else "IPv4",
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}, "nodeName": node_name}],
            "ports": list(PORTS),
        }
        for index, address in enumerate(addresses)
    ]
