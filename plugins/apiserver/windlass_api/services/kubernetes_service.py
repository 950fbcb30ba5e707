"""The Service `kubernetes` in namespace default: how pods reach this API.

Every API server maintains it and lists all live servers as endpoints, so that none removes another's address.
"""

import ipaddress
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from windlass.aio import first
from windlass.apiserver.context import Server
from windlass.apiserver.controllers.bootstrap import ensure_object
from windlass.clock import housekeeping
from windlass.errors import RevisionMismatchError, StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.registry.backend import Backend
from windlass_api.services.ranges import ServiceRanges, usable
from windlass_api.services.reservations import ADDRESSES, Owner, Reservations
from windlass_api.services.server_leases import ServerLeases
from windlass_api.services.server_probes import ServerProbes

NAMESPACE = "default"
NAME = "kubernetes"
PORT = 443
LABELS = {"component": "apiserver", "provider": "kubernetes"}
INTERVAL_SECONDS = 10.0
SLICE_KEY = "discovery.k8s.io/endpointslices/default/kubernetes"
Group = tuple[int, int, Sequence[str]]
"""IP version, port, and the addresses of the servers that listen there."""
log = get_logger(__name__)


class KubernetesService:
    """Maintains the Service, its Endpoints and its EndpointSlices.

    With an empty `address`, this server is not an endpoint.
    """

    def __init__(self, backend: Backend, cidrs: Sequence[str], address: str, port: int) -> None:
        self._backend = backend
        self._port = port
        host = f"[{address}]" if ":" in address else address
        self._own = f"{host}:{port}" if address else ""
        self._servers = ServerLeases(backend, self._own)
        self._probes = ServerProbes(backend.clock)
        self._network = ServiceRanges.parse(cidrs).networks[0]
        self.cluster_ip = str(type(self._network.network_address)(usable(self._network)[0]))

    async def run(self) -> None:
        """Reconcile every few seconds, and when a server dies, until cancelled. Deleted objects are created again."""
        while True:
            try:
                await self.once()
            except (StoreUnavailableError, UnknownOutcomeError) as error:
                log.warning("kubernetes_service_not_written", error=str(error))
            await first(housekeeping(self._backend.clock).sleep(INTERVAL_SECONDS), self._probes.wait_for_failure())

    async def once(self) -> None:
        """Create the missing objects, and update the endpoints."""
        uid = await self._ensure("core/services/default/kubernetes", self._service())
        await Reservations(self._backend, ADDRESSES).take(self.cluster_ip, Owner(NAMESPACE, NAME, uid))
        await self._servers.renew()
        # Only after that write: a server that was cut off itself has missed all the others.
        alive = await self._servers.alive(dead=await self._probes.confirm_failures())
        self._probes.watch(server for server in alive if server != self._own)
        if groups := grouped(alive):
            await self._ensure("core/endpoints/default/kubernetes", _endpoints(groups))
            await self._write_slices(groups)

    async def _write_slices(self, groups: Sequence[Group]) -> None:
        """Write a slice per port, because a slice's ports apply to all its endpoints.

        The first has the Service's name.
        """
        suffixes = ["", *(f"-ipv{version}-{port}" for version, port, _ in groups[1:])]
        for suffix, group in zip(suffixes, groups, strict=True):
            await self._ensure(SLICE_KEY + suffix, _slice(NAME + suffix, group))
        for cached in await self._backend.cache.search(f"{SLICE_KEY}-ipv", self._backend.barrier_timeout_seconds):
            suffix = cached.name.removeprefix(NAME)
            if suffix not in suffixes:
                try:
                    await self._backend.store.delete(SLICE_KEY + suffix, revision=cached.revision)
                except RevisionMismatchError:
                    log.debug("changed_by_another_server", slice=cached.name)

    async def _ensure(self, key: str, wanted: dict[str, Any]) -> str:
        return await ensure_object(self._backend.store, self._backend.clock, key, wanted)

    def _service(self) -> dict[str, Any]:
        return {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": NAME, "namespace": NAMESPACE, "labels": dict(LABELS)},
            "spec": {
                "clusterIP": self.cluster_ip,
                "clusterIPs": [self.cluster_ip],
                "internalTrafficPolicy": "Cluster",
                "ipFamilies": [f"IPv{self._network.version}"],
                "ipFamilyPolicy": "SingleStack",
                "ports": [{"name": "https", "port": PORT, "protocol": "TCP", "targetPort": self._port}],
                "sessionAffinity": "None",
                "type": "ClusterIP",
            },
            "status": {"loadBalancer": {}},
        }


def grouped(servers: Sequence[str]) -> list[Group]:
    """Group the servers that can share an EndpointSlice. Pure."""
    found: dict[tuple[int, int], list[str]] = defaultdict(list)
    for server in servers:
        host, _, port = server.rpartition(":")
        address = ipaddress.ip_address(host.strip("[]"))
        found[address.version, int(port)].append(str(address))
    return [(version, port, sorted(addresses)) for (version, port), addresses in sorted(found.items())]


def _endpoints(groups: Sequence[Group]) -> dict[str, Any]:
    labels = {"endpointslice.kubernetes.io/skip-mirror": "true"}
    subsets = [
        {"addresses": [{"ip": ip} for ip in addresses], "ports": [{"name": "https", "port": port, "protocol": "TCP"}]}
        for _, port, addresses in groups
    ]
    metadata = {"name": NAME, "namespace": NAMESPACE, "labels": labels}
    return {"apiVersion": "v1", "kind": "Endpoints", "metadata": metadata, "subsets": subsets}


def _slice(name: str, group: Group) -> dict[str, Any]:
    version, port, addresses = group
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": {"kubernetes.io/service-name": NAME}},
        "addressType": f"IPv{version}",
        "endpoints": [{"addresses": [ip], "conditions": {"ready": True}} for ip in addresses],
        "ports": [{"name": "https", "port": port, "protocol": "TCP"}],
    }


def build(server: Server) -> KubernetesService | None:
    """Return the controller, unless the server has no Service CIDRs."""
    settings = server.settings
    if not settings.service_cidrs:
        return None
    return KubernetesService(server.own_backend, settings.service_cidrs, settings.advertise_address, settings.port)
