"""Passes the host's ports that pods need, and the administrator's exceptions, to the network driver.

The last result is stored, so that an agent that starts closes nothing before it has read the API.
"""

import asyncio
import json
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import NamedTuple

from windlass import Clock, NetworkDriverError, Obj, ObjView
from windlass.apimachinery.meta import is_terminal
from windlass.client import Informer
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.driver_calls import call_network
from windlass_hostagent.pod_fields import administers_network, pod_ips
from windlass_hostagent.static.manifest import is_static
from windlass_hostlib.host_access import (
    MANAGER_PORT,
    SYSTEM_NAMESPACE,
    TRUSTED_SOURCES,
    AccessControlling,
    Exceptions,
    HostAccess,
    api_server_addresses,
    declared_ports,
    endpoint_ports,
    read_exceptions,
)
from windlass_hostlib.hostnet.traffic import Port

RECORD = "host-access.json"
INDEX = "on-this-host"
INVALID = "InvalidTrustedSource"
COALESCE_SECONDS = 0.02
RETRY_SECONDS = 2.0
log = get_logger(__name__)


class AccessSources(NamedTuple):
    """The informers for this node's pods, all EndpointSlices and all namespaces. The caller runs them."""

    pods: Informer
    slices: Informer
    namespaces: Informer


class _Owner(NamedTuple):
    namespace: str
    uid: str
    is_router: bool


def _owner_of(pod: ObjView) -> _Owner:
    return _Owner(pod["metadata"]["namespace"], pod["metadata"]["uid"], administers_network(pod))


def _reassigned(allowed: Iterable[str], addresses: Iterable[str], *, is_allowed: bool) -> tuple[str, ...]:
    """Return the addresses that have a right, after some have got a new owner."""
    return tuple(sorted(set(allowed).union(addresses) if is_allowed else set(allowed).difference(addresses)))


class HostAccessKeeper:
    """Keeps the driver's `HostAccess` up to date. `agent_port` is that of the agent's own server."""

    def __init__(  # noqa: PLR0913 - the node's facts, each by keyword
        self,
        driver: AccessControlling,
        sources: AccessSources,
        *,
        clock: Clock,
        degraded: Degradations,
        directory: Path,
        host_ips: Collection[str],
        agent_port: int,
    ) -> None:
        self._driver = driver
        self._sources = sources
        self._clock = clock
        self._degraded = degraded
        self._record = directory / RECORD
        self._host_ips = frozenset(host_ips)
        self._own_ports = (MANAGER_PORT, Port("tcp", agent_port)) if agent_port else (MANAGER_PORT,)
        self._proxy_ports: Collection[Port] = ()
        self._access = HostAccess(self._own_ports)
        self._is_applied = False
        """Whether the driver has `_access`. It is False during a change, and after a failure."""
        self._attached: dict[str, _Owner] = {}
        """The pod that last got each address. A pod's status may be late, or older than a reboot."""
        self._changed = asyncio.Event()
        self._lock = asyncio.Lock()
        sources.slices.add_index(INDEX, lambda found: [INDEX] if self._is_served_here(found) else [])
        sources.slices.on_event(self._on_slice)
        sources.pods.on_event(self._on_pod)
        sources.namespaces.on_event(self._on_namespace)

    def _is_served_here(self, endpoint_slice: ObjView) -> bool:
        return any(endpoint_ports(endpoint_slice, self._host_ips))

    def _exceptions(self) -> Exceptions:
        return read_exceptions(self._sources.namespaces.get("", SYSTEM_NAMESPACE))

    def _may_read_metadata(self, pod: ObjView) -> bool:
        return pod["metadata"]["namespace"] in self._exceptions().metadata_namespaces

    def _on_slice(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        if any(found and self._is_served_here(found) for found in (old, new)):
            self._changed.set()

    def _on_namespace(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        if any(found and found["metadata"]["name"] == SYSTEM_NAMESPACE for found in (old, new)):
            self._changed.set()

    def _on_pod(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        pod = new or old
        assert pod is not None
        if new is None or is_terminal(pod):
            self._attached = {ip: owner for ip, owner in self._attached.items() if owner != _owner_of(pod)}
        if pod["spec"].get("hostNetwork") or self._may_read_metadata(pod) or administers_network(pod):
            self._changed.set()

    def note_proxy_ports(self, ports: Collection[Port]) -> None:
        """Take the ports on which the Service proxy listens."""
        self._proxy_ports = ports
        self._changed.set()

    async def restore(self) -> None:
        """Give the driver what the last agent gave it. Call this before the driver's `setup`."""
        stored = await asyncio.to_thread(_load, self._record)
        self._access = stored or self._access
        await call_network(self._driver.set_access(self._access))
        self._is_applied = True

    async def admit(self, pod: Obj, addresses: Sequence[str]) -> None:
        """Return once a pod that was just attached has its own rights, and not those of its addresses' last owner.

        Raises NetworkDriverError.
        """
        if not is_static(pod):  # otherwise a pod that a new agent adopts would lose its rights for a moment
            await self._sources.namespaces.wait_settled()
        owner = _owner_of(pod)
        self._attached |= dict.fromkeys(addresses, owner)
        is_allowed = self._may_read_metadata(pod)
        has_exceptions = is_allowed or owner.is_router or self._access.metadata_clients or self._access.routers
        if self._is_applied and not has_exceptions:
            return
        self._changed.set()  # so that a failure is retried
        async with self._lock:
            clients = _reassigned(self._access.metadata_clients, addresses, is_allowed=is_allowed)
            routers = _reassigned(self._access.routers, addresses, is_allowed=owner.is_router)
            await self._apply(replace(self._access, metadata_clients=clients, routers=routers))

    async def run(self) -> None:
        """Follow the API until cancelled."""
        for informer in self._sources:
            await informer.wait_settled()
        while True:
            self._changed.clear()
            try:
                async with self._lock:
                    await self._apply(self._wanted())
            except NetworkDriverError as error:
                log.warning("host_access_not_set", error=str(error))
                await self._clock.sleep(RETRY_SECONDS)
                continue
            await self._changed.wait()
            await self._clock.sleep(COALESCE_SECONDS)

    def _wanted(self) -> HostAccess:
        exceptions = self._exceptions()
        self._report(exceptions.invalid)
        pods = self._sources.pods.list()
        ports = {*self._own_ports, *self._proxy_ports}
        for pod in pods:
            ports.update(declared_ports(pod))
        trusted = set(exceptions.trusted_sources)
        for endpoint_slice in self._sources.slices.by_index(INDEX, INDEX):
            ports.update(endpoint_ports(endpoint_slice, self._host_ips))
            trusted.update(api_server_addresses(endpoint_slice))  # they call webhooks in pods
        owners = sorted(self._owners(pods).items())
        return HostAccess(
            ports=tuple(sorted(ports)),
            trusted_sources=tuple(sorted(trusted - self._host_ips)),
            metadata_clients=tuple(ip for ip, owner in owners if owner.namespace in exceptions.metadata_namespaces),
            routers=tuple(ip for ip, owner in owners if owner.is_router),
        )

    def _owners(self, pods: Iterable[ObjView]) -> dict[str, _Owner]:
        """Return the pod of each address. The status stands in for pods that are not adopted yet."""
        running = [pod for pod in pods if not is_terminal(pod) and not pod["spec"].get("hostNetwork")]
        return {ip: _owner_of(pod) for pod in running for ip in pod_ips(pod)} | self._attached

    def _report(self, invalid: Sequence[str]) -> None:
        if not invalid:
            self._degraded.clear(INVALID)
            return
        message = (
            f"The annotation {TRUSTED_SOURCES} of the namespace {SYSTEM_NAMESPACE} lists {', '.join(invalid)}, which "
            "is ignored. Use IP addresses and ranges, separated by commas."
        )
        self._degraded.report(Degradation(DegradedCondition.NETWORK, INVALID, message))

    async def _apply(self, access: HostAccess) -> None:
        if self._is_applied and access == self._access:
            return
        self._is_applied = False
        self._access = access
        await call_network(self._driver.set_access(access))
        self._is_applied = True
        with suppress(OSError):  # a full disk must not stop pods; the next agent corrects what it restores
            await asyncio.to_thread(write_atomically, self._record, json.dumps(asdict(access)))


def _load(record: Path) -> HostAccess | None:
    try:
        stored = json.loads(record.read_text())
        ports = tuple(Port(*fields) for fields in stored["ports"])
        return HostAccess(ports, *(tuple(stored[key]) for key in ("trusted_sources", "metadata_clients", "routers")))
    except OSError, ValueError, KeyError, TypeError:
        return None
