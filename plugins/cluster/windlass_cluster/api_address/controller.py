"""Follows the shared address and the list of API servers, in each API server that `up` or `join` has started."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, closing, suppress

from windlass.aio import first
from windlass.apimachinery.selectors import parse_field_selector
from windlass.apimachinery.types import ObjView
from windlass.apiserver.context import Server
from windlass.apiserver.controllers.bootstrap import ensure_object
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.datadir import DataDir
from windlass.clock import housekeeping
from windlass.errors import CompactedError, StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.store.cache.watcher import SlowWatcherError, Watcher
from windlass_api.certificates.api_hosts import addresses_of, is_control_plane, server_addresses
from windlass_cluster.api_address.service import NAME, NAMESPACE, assigned_address, endpoint_slice

SLICE_KEY = f"discovery.k8s.io/endpointslices/{NAMESPACE}/{NAME}"
WATCHED = (("Service", NAMESPACE, NAME), ("Endpoints", "default", "kubernetes"))
INTERVAL_SECONDS = 10.0
RETRY_SECONDS = 1.0
log = get_logger(__name__)


class ApiAddressController:
    """Keeps the Service's endpoints, and this machine's certificate and kubeconfig, up to date.

    Without the Service it has no timer, and with a single API server it also writes nothing.
    """

    def __init__(self, server: Server, data_dir: DataDir) -> None:
        self._server = server
        self._data_dir = data_dir

    async def run(self) -> None:
        """Reconcile after every change, until cancelled."""
        while True:
            await self._server.backend.cache.wait_synced()
            with ExitStack() as stack, suppress(CompactedError, SlowWatcherError):
                watchers = [stack.enter_context(closing(self._watch(*watched))) for watched in WATCHED]
                seconds = await self._try_once()
                timers = [housekeeping(self._server.clock).sleep(seconds)] if seconds else []
                await first(*(watcher.next_batch() for watcher in watchers), *timers)

    def _watch(self, kind: str, namespace: str, name: str) -> Watcher:
        backend = self._server.backend
        definition = backend.scheme.by_kind("v1", kind)
        assert definition is not None  # the registration requires it
        fields = parse_field_selector(f"metadata.name={name}")
        return backend.cache.kind_cache(definition).watch(backend.cache.revision, namespace, fields=fields)

    async def _try_once(self) -> float | None:
        """Reconcile, and return the seconds until the next attempt, or None to wait for a change.

        The timer is needed because Nodes are not watched, and a Node registers later than its API server.
        """
        service = self._server.reader.get("services", NAMESPACE, NAME)
        try:
            await self._once(service)
        except (StoreUnavailableError, UnknownOutcomeError) as error:
            log.warning("api_address_not_updated", error=str(error))
            return RETRY_SECONDS
        return INTERVAL_SECONDS if service else None

    async def _once(self, service: ObjView | None) -> None:
        reader = self._server.reader
        port = self._server.settings.port
        running = [address for address in server_addresses(reader) if ":" not in address]
        known = await asyncio.to_thread(ApiAccess.load, self._data_dir)
        if service is None and len(running) < 2 and known == ApiAccess():
            return
        nodes = _control_planes(reader.list("nodes"))
        servers = tuple(f"https://{address}:{port}" for address in sorted({*running, *nodes}))
        address = assigned_address(service or {})
        access = ApiAccess(address, servers if address or len(servers) > 1 else ())
        if service is not None:
            await self._write_slice(service, {address: nodes.get(address, "") for address in running})
        if access != known:
            await asyncio.to_thread(_update_machine, self._data_dir, known, access)

    async def _write_slice(self, service: ObjView, servers: Mapping[str, str]) -> None:
        backend = self._server.own_backend
        wanted = endpoint_slice(service, servers, self._server.settings.port)
        await ensure_object(backend.store, backend.clock, SLICE_KEY, wanted)


def _control_planes(nodes: Sequence[ObjView]) -> dict[str, str]:
    """Return the names of the control planes' Nodes by IPv4 address."""
    return {
        address: node["metadata"]["name"]
        for node in filter(is_control_plane, nodes)
        for address in addresses_of(node)
        if ":" not in address
    }


def _update_machine(data_dir: DataDir, known: ApiAccess, access: ApiAccess) -> None:
    from windlass_cluster.cluster import Cluster, publish_access  # noqa: PLC0415 - imports cryptography, which is slow

    cluster = Cluster.load(data_dir)
    if cluster is not None and not cluster.joined:
        publish_access(data_dir, cluster, known, access)


def build(server: Server) -> ApiAddressController | None:
    """Return the controller, if this server belongs to a cluster that `up` or `join` has started."""
    data_dir = DataDir(server.data_dir) if server.data_dir else None
    return ApiAddressController(server, data_dir) if data_dir and data_dir.cluster_file.exists() else None
