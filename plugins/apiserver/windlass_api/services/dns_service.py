"""Creates the Service `kube-dns` in kube-system, which each node forwards to its own DNS server.

This happens once per start and only if the name is free, so an administrator can replace the Service.
"""

from collections.abc import Sequence

from windlass.apimachinery.names import API_SERVER_USER
from windlass.apiserver.context import Server
from windlass.errors import AlreadyExistsError, InvalidError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import ADMIN_GROUP, UserInfo
from windlass.registry.backend import Backend
from windlass.registry.generic.create import create
from windlass.registry.options import Body, RequestContext, Target
from windlass_api.services.ranges import ServiceRanges
from windlass_kinds.core.v1.services.node_dns import NAME, NAMESPACE, NODE_DNS, PORTS

RETRY_SECONDS = 30.0
ADDRESS_OFFSET = 10
"""By convention, cluster DNS has the tenth address of the Service CIDR."""
log = get_logger(__name__)


class DnsService:
    """Creates the Service at the conventional address or, if that is taken, at any other."""

    def __init__(self, backend: Backend, cidrs: Sequence[str]) -> None:
        self._network = ServiceRanges.parse(cidrs).networks[0]
        self._backend = backend

    async def run(self) -> None:
        """Return once the Service exists."""
        await self._backend.cache.wait_synced()
        while self._backend.reader.get("services", NAMESPACE, NAME) is None:
            try:
                return await self._create_anywhere()
            except AlreadyExistsError:
                return None
            except WindlassError as error:
                log.warning("dns_service_not_created", error=str(error))
            await self._backend.clock.sleep(RETRY_SECONDS)
        return None

    async def _create_anywhere(self) -> None:
        try:
            await self._create({"clusterIP": str(self._network.network_address + ADDRESS_OFFSET)})
        except InvalidError:
            await self._create({})

    async def _create(self, address: dict[str, str]) -> None:
        kind = self._backend.scheme.by_resource("", "v1", "services")
        assert kind is not None
        service = {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": NAME, "labels": {"k8s-app": NAME}, "annotations": {NODE_DNS: "true"}},
            "spec": {**address, "ipFamilyPolicy": "PreferDualStack", "ports": [dict(port) for port in PORTS]},
        }
        context = RequestContext(UserInfo(API_SERVER_USER, (ADMIN_GROUP,)), manager="windlass-apiserver")
        await create(self._backend, context, Target(kind, NAMESPACE, ""), Body(service))


def build(server: Server) -> DnsService | None:
    """Return the controller, unless the server has no Service CIDRs."""
    cidrs = server.settings.service_cidrs
    return DnsService(server.own_backend, cidrs) if cidrs else None
