"""Keeps the ServiceCIDR `kubernetes`, which shows the ranges that this API server allocates cluster IPs from."""

from collections.abc import Sequence

from windlass.apiserver.context import Server
from windlass.apiserver.controllers.bootstrap import ensure_object
from windlass.clock import housekeeping, rfc3339
from windlass.errors import StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.registry.backend import Backend
from windlass.registry.kind_sources import KindSources
from windlass_api.services.ranges import ServiceRanges
from windlass_kinds.networking.v1.service_cidr import DEFAULT_NAME, SERVICE_CIDR_KIND, default_service_cidr

INTERVAL_SECONDS = 10.0
log = get_logger(__name__)


class DefaultServiceCidr:
    """Runs in every API server. It creates a deleted object again, and reverts a change of its ranges."""

    def __init__(self, backend: Backend, sources: KindSources, cidrs: Sequence[str]) -> None:
        self._backend = backend
        self._sources = sources
        self._cidrs = [str(network) for network in ServiceRanges.parse(cidrs).networks]

    async def run(self) -> None:
        """Reconcile every few seconds, until cancelled."""
        while True:
            await self._backend.cache.wait_synced()
            try:
                await self.once()
            except (StoreUnavailableError, UnknownOutcomeError) as error:
                log.warning("service_cidr_not_written", error=str(error))
            await housekeeping(self._backend.clock).sleep(INTERVAL_SECONDS)

    async def once(self) -> None:
        """Write the object, unless its kind is turned off or belongs to a plugin or a CRD."""
        backend = self._backend
        kind = SERVICE_CIDR_KIND
        await self._sources.sync()
        if backend.scheme.by_name.get(kind.resource.qualified) is kind:
            wanted = default_service_cidr(self._cidrs, rfc3339(backend.clock.now()))
            await ensure_object(backend.store, backend.clock, kind.key("", DEFAULT_NAME), wanted, ("spec",))


def build(server: Server) -> DefaultServiceCidr | None:
    """Return the controller, unless the server has no Service CIDRs."""
    cidrs = server.settings.service_cidrs
    return DefaultServiceCidr(server.own_backend, server.registries.sources, cidrs) if cidrs else None
