"""The Service that has the shared address, and its EndpointSlice. Pure."""

from collections.abc import Mapping

from windlass.apimachinery.types import Obj, ObjView

NAMESPACE = "kube-system"
NAME = "windlass-api"
PATH = f"/api/v1/namespaces/{NAMESPACE}/services/{NAME}"
WHY = f"see `windlass why service/{NAME} -n {NAMESPACE}`, or remove it with `windlass up --no-api-address`"


def assigned_address(service: ObjView) -> str:
    """Return the address that the load balancer controller has given to the Service, or ''."""
    ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or [{}]
    return str(ingress[0].get("ip") or "")


def endpoint_slice(service: ObjView, servers: Mapping[str, str], port: int) -> Obj:
    """Return the slice for the API servers, which are given as addresses with their Nodes' names.

    The hints make a control plane prefer its own API server. So a client depends only on the machine that has the
    address, and the API server sees the client's own address.
    """
    endpoints: list[Obj] = []
    for address, node in sorted(servers.items()):
        on_node = {"nodeName": node, "hints": {"forNodes": [{"name": node}]}} if node else {}
        endpoints.append({"addresses": [address], "conditions": {"ready": True}, **on_node})
    owner = {"apiVersion": "v1", "kind": "Service", "name": NAME, "uid": service["metadata"]["uid"]}
    labels = {"kubernetes.io/service-name": NAME}
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": NAME, "namespace": NAMESPACE, "labels": labels, "ownerReferences": [owner]},
        "addressType": "IPv4",
        "endpoints": endpoints,
        "ports": [{"name": "https", "port": port, "protocol": "TCP"}],
    }
