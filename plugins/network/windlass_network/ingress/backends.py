"""Resolves an Ingress backend to its endpoints' addresses, bypassing the cluster IP. Pure."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property

from windlass import ObjView
from windlass.objects import canonical_ip
from windlass_hostlib.holds import wait_seconds_of
from windlass_network.ingress.model import Backend, Cluster, Problem
from windlass_network.services.martians import is_within, martian

SERVICE_NAME = re.compile(r"(?P<name>[^.]+)\.(?P<namespace>[^.]+)\.svc(\.cluster\.local)?")
"""A Service's DNS name. The host's resolver does not know these."""
Endpoints = list[tuple[str, int]]


class Backends:
    """Collects upstreams, and the DNS names that they depend on, while backends are looked up.

    A backend does not depend on its endpoints, so that a change of endpoints changes only `upstreams`.
    """

    def __init__(self, cluster: Cluster, problems: list[Problem]) -> None:
        self._cluster = cluster
        self._problems = problems
        self.upstreams: dict[str, Sequence[str]] = {}
        self.held_until: dict[str, int] = {}
        self.external_names: set[str] = set()

    def find(self, ingress: ObjView, backend: ObjView, protocol: str, affinity: str = "") -> Backend | None:
        """Return the backend of a rule. A wrong reference is recorded as a problem, and has no endpoints."""
        wanted = backend.get("service")
        if not wanted:
            self._warn(ingress, "UnsupportedBackend", "a resource backend is not served; name a Service")
            return None
        key = f"{ingress['metadata']['namespace']}/{wanted['name']}"
        port = wanted.get("port") or {}
        endpoints = self._of_service(ingress, key, port.get("name") or port.get("number") or 0)
        name = f"{key.replace('/', '.')}.{port.get('name') or port.get('number')}"
        found = self._add(name, self._routable(ingress, f"service {key}", endpoints), protocol, affinity)
        if key in self._cluster.held_until:
            self.held_until[found.upstream] = self._cluster.held_until[key]
        return replace(found, waits=True) if wait_seconds_of(self._cluster.services.get(key) or {}) else found

    def find_host(self, ingress: ObjView, host: str, port: int, protocol: str) -> Backend:
        """Return the backend for the host and port of a URL."""
        addresses = self._routable(ingress, host, self._of_host(ingress, host, port))
        return self._add(f"url_{host}_{port}", addresses, protocol, "")

    def like(self, backend: Backend, other: Backend | None) -> Backend:
        """Return the backend with the protocol and the affinity of `other`."""
        if other is None:
            return backend
        name = backend.upstream.partition("~")[0]
        return self._add(name, self.upstreams[backend.upstream], other.protocol, other.affinity)

    def _add(self, name: str, addresses: Sequence[str], protocol: str, affinity: str) -> Backend:
        # An upstream has one balancing method, and its idle connections speak one protocol.
        upstream = "~".join([name, *(value for value in (protocol, affinity) if value not in ("", "http"))])
        self.upstreams[upstream] = addresses
        return Backend(upstream, protocol, affinity)

    def _warn(self, ingress: ObjView, reason: str, message: str) -> None:
        self._problems.append(Problem(ingress, reason, message))

    def _routable(self, ingress: ObjView, owner: str, endpoints: Iterable[tuple[str, int]]) -> list[str]:
        found = set()
        for address, port in endpoints:
            if martian(address):
                message = f"{owner}: endpoint {address} is not a routable address and is skipped"
                self._warn(ingress, "InvalidEndpoint", message)
            else:
                found.add(f"[{address}]:{port}" if ":" in address else f"{address}:{port}")
        return sorted(found)

    def _of_service(self, ingress: ObjView, key: str, wanted: str | int, via: Sequence[str] = ()) -> Endpoints:
        """Return a Service's endpoints. `via` lists the ExternalName Services that led here, to detect cycles."""
        service = self._cluster.services.get(key)
        if service is None or key in via:
            self._warn(ingress, "ServiceNotFound", f"service {key} {'names itself' if service else 'does not exist'}")
            return []
        spec = service.get("spec") or {}
        slices = _of_one_family(self._cluster.slices.get(key) or (), spec)
        port = _tcp_port(spec, wanted)
        # As in DNS, a Service without an address of its own need not list its ports.
        number = _target_port(port) if port else wanted
        if spec.get("type") == "ExternalName" and isinstance(number, int):
            return self._of_host(ingress, spec.get("externalName") or "", number, (*via, key))
        if port:
            # A terminating pod bridges the moment until its Service's hold begins.
            usable = (
                _serving
                if wait_seconds_of(service) and not any(any(_ready(endpoint_slice)) for endpoint_slice in slices)
                else _ready
            )
            endpoints: list[tuple[str, int]] = []
            for endpoint_slice in slices:
                target_port = _number(endpoint_slice, port)
                if target_port:
                    endpoints += [(address, target_port) for address in usable(endpoint_slice)]
            return endpoints
        if spec.get("clusterIP") == "None" and not spec.get("ports") and isinstance(number, int):
            return [(address, number) for endpoint_slice in slices for address in _ready(endpoint_slice)]
        self._warn(ingress, "ServicePortNotFound", f"service {key} has no TCP port {wanted}")
        return []

    def _of_host(self, ingress: ObjView, host: str, port: int, via: Sequence[str] = ()) -> Endpoints:
        if service := SERVICE_NAME.fullmatch(host.removesuffix(".")):
            return self._of_service(ingress, f"{service['namespace']}/{service['name']}", port, via)
        self.external_names.add(host)
        addresses = self._cluster.addresses.get(host)
        if addresses is not None and not addresses:
            self._warn(ingress, "HostNotFound", f"the name {host} does not resolve on the host of the ingress")
        # The name's owner could otherwise publish any pod, since no policy shuts out the ingress's node.
        inside = [address for address in addresses or () if self._is_in_cluster(address)]
        for address in inside:
            message = f"{host} leads to {address} in the cluster, which is skipped; write NAME.NAMESPACE.svc instead"
            self._warn(ingress, "InvalidEndpoint", message)
        # A node's firewall does not apply to the node's own connections.
        namespace = via[-1].partition("/")[0] if via else ingress["metadata"]["namespace"]
        is_of_user = namespace in self._cluster.user_namespaces
        of_nodes = [address for address in addresses or () if is_of_user and address in self._cluster.node_addresses]
        for address in of_nodes:
            message = f"{host} leads to {address} of a node, which is skipped, because namespace {namespace} has users"
            self._warn(ingress, "InvalidEndpoint", message)
        return [(address, port) for address in addresses or () if address not in (*inside, *of_nodes)]

    def _is_in_cluster(self, address: str) -> bool:
        if martian(address):  # it is skipped for that reason
            return False
        return canonical_ip(address) in self._cluster_ips or is_within(address, self._cluster.pod_cidrs)

    @cached_property
    def _cluster_ips(self) -> set[str]:
        specs = (service.get("spec") or {} for service in self._cluster.services.values())
        return {canonical_ip(address) for spec in specs for address in spec.get("clusterIPs") or ()}


def _of_one_family(slices: Sequence[ObjView], spec: ObjView) -> Sequence[ObjView]:
    """Return the slices of the first IP family that has endpoints. A dual-stack Service lists each pod in both."""
    for family in spec.get("ipFamilies") or ():
        own = [endpoint_slice for endpoint_slice in slices if endpoint_slice.get("addressType") == family]
        if any(any(_ready(endpoint_slice)) for endpoint_slice in own):
            return own
    return slices


def _tcp_port(spec: ObjView, wanted: str | int) -> ObjView | None:
    ports = (port for port in spec.get("ports") or () if (port.get("protocol") or "TCP") == "TCP")
    return next((port for port in ports if wanted in (port.get("name"), port.get("port"))), None)


def _target_port(port: ObjView) -> int:
    target = port.get("targetPort")
    return target if isinstance(target, int) and target else int(port["port"])


def _number(endpoint_slice: ObjView, port: ObjView) -> int:
    """Return the number that a Service's port has in a slice, or 0."""
    for slice_port in endpoint_slice.get("ports") or ():
        if (slice_port.get("name") or "") == (port.get("name") or "") and 0 < (slice_port.get("port") or 0) < 65536:
            return int(slice_port["port"])
    return 0


def _ready(endpoint_slice: ObjView) -> Iterator[str]:
    if endpoint_slice.get("addressType") not in ("IPv4", "IPv6"):
        return
    for endpoint in endpoint_slice.get("endpoints") or ():
        conditions = endpoint.get("conditions") or {}
        # With publishNotReadyAddresses, a terminating pod counts as ready.
        if conditions.get("ready") is not False and not conditions.get("terminating"):
            yield from endpoint.get("addresses") or ()


def _serving(endpoint_slice: ObjView) -> Iterator[str]:
    for endpoint in endpoint_slice.get("endpoints") or ():
        if (endpoint.get("conditions") or {}).get("serving"):
            yield from endpoint.get("addresses") or ()
