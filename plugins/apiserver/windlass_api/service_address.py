"""Resolve a Service that the API server calls itself: a webhook or an aggregated API."""

import random
from collections.abc import Iterator

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import ObjView
from windlass.plugin.interfaces.authn import ObjectReader

SLICES = "endpointslices.discovery.k8s.io"


class ServiceError(Exception):
    """A Service cannot be resolved to an endpoint. `reason` is the one that Kubernetes uses in conditions."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


def certified_name(reference: ObjView) -> str:
    """Return the name that the certificate of a Service's server must have."""
    return f"{reference['name']}.{reference['namespace']}.svc"


def is_simulated(pod: ObjView | None, reader: ObjectReader) -> bool:
    """Return whether the `hollow` runtime simulates a pod's address.

    It may be a real host's, so never connect to it.
    """
    if (
        pod is None
        or pod["spec"].get("hostNetwork")
        or not (pod.get("status") or {}).get("podIP", "").startswith("100.")
    ):
        return False
    node = reader.get("nodes", "", pod["spec"].get("nodeName") or "") or {}
    runtimes = [status.get("containerID") for status in pod["status"].get("containerStatuses") or ()]
    runtimes.append(((node.get("status") or {}).get("nodeInfo") or {}).get("containerRuntimeVersion"))
    return any((container_id or "").startswith("hollow://") for container_id in runtimes)


def is_simulated_endpoint(endpoint: ObjView, reader: ObjectReader) -> bool:
    """Return whether an endpoint of an EndpointSlice is a simulated pod."""
    target = endpoint.get("targetRef") or {}
    # The hollow runtime's addresses start at 100.64.0.0, so other endpoints need no pod lookup.
    if target.get("kind") != "Pod" or not endpoint["addresses"][0].startswith("100."):
        return False
    pod = reader.get("pods", target.get("namespace") or "", target.get("name") or "")
    return pod is None or is_simulated(pod, reader)  # the slice may lag behind a deletion


def address_of(reference: ObjView, reader: ObjectReader) -> str:
    """Return `host:port` of a ready endpoint of the referenced Service, or its external name. Raises ServiceError.

    It uses an endpoint instead of the cluster IP, because this machine may not route cluster IPs.
    """
    namespace = reference["namespace"]
    name = reference["name"]
    number = reference["port"]
    found = reader.get("services", namespace, name)
    if found is None:
        raise ServiceError("ServiceNotFound", f'service "{name}" not found in namespace "{namespace}"')
    if found["spec"].get("type") == "ExternalName":
        return f"{found['spec']['externalName']}:{number}"
    port = next((port for port in found["spec"].get("ports") or () if port["port"] == number), None)
    if port is None:
        raise ServiceError("ServicePortError", f'service "{name}" in namespace "{namespace}" has no port {number}')
    endpoints = list(_endpoints(reader, namespace, name, port.get("name") or ""))
    addresses = [address for address, endpoint in endpoints if not is_simulated_endpoint(endpoint, reader)]
    if not addresses:
        message = f'no endpoints available for service "{name}" in namespace "{namespace}"'
        raise ServiceError("MissingEndpoints", f"{message}: its pods are simulated" if endpoints else message)
    return random.choice(addresses)  # noqa: S311 - spreads load


def _endpoints(reader: ObjectReader, namespace: str, service: str, port_name: str) -> Iterator[tuple[str, ObjView]]:
    for endpoint_slice in reader.list(SLICES, namespace):
        if labels_of(endpoint_slice).get("kubernetes.io/service-name") == service:
            yield from ready_endpoints(endpoint_slice, port_name)


def ready_endpoints(endpoint_slice: ObjView, port_name: str) -> Iterator[tuple[str, ObjView]]:
    """Yield `HOST:PORT` and the entry of each ready endpoint, if the slice has a valid port of that name. Pure."""
    ports = [
        port["port"]
        for port in endpoint_slice.get("ports") or ()
        if (port.get("name") or "") == port_name and 0 < (port.get("port") or 0) < 65536
    ]
    for endpoint in endpoint_slice.get("endpoints") or ():
        if (endpoint.get("conditions") or {}).get("ready") is not False:
            host = endpoint["addresses"][0]
            yield from ((f"[{host}]:{port}" if ":" in host else f"{host}:{port}", endpoint) for port in ports)
