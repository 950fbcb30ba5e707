"""Enforces the cluster's `EgressLimit`, as in a drill, on this node's pods.

It has an nftables table of its own, so it also holds with a third party's NetworkPolicy driver, or with none. No pod
starts until the table covers it. The table outlives the agent. Without a limit, nothing is run or written.
"""

import asyncio
import hashlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from windlass import Clock, NetworkDriverError, ObjView
from windlass.aio import wait_event
from windlass.apimachinery.meta import is_terminal
from windlass.logs import get_logger
from windlass.objects import labels_of
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.policy import Place
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.pod_fields import pod_ips
from windlass_hostagent.policies.confined_clients import ConfinedClients
from windlass_hostagent.policies.limit_rules import LimitPlan, removal, ruleset
from windlass_hostagent.policies.plan import slice_addresses
from windlass_hostlib.hostnet.tools import run_tool
from windlass_kinds.rules.egress_limit import EgressLimit

if TYPE_CHECKING:
    from windlass.client import Informer

RECORD = "egress-table"
"""A file in the agent's data directory, with the name of the table that it has created."""
CHECK_SECONDS = 1.0
FAILING = "EgressNotLimited"
log = get_logger(__name__)


class LimitTable:
    """The table of the agent with this data directory. Its methods block, and raise NetworkDriverError."""

    def __init__(self, data_dir: Path) -> None:
        self._record = data_dir / RECORD
        self._name = f"windlass-egress-{hashlib.sha256(bytes(data_dir)).hexdigest()[:8]}"
        self._applied: tuple[LimitPlan, str] | None = None
        """The last plan, and how nft listed it."""

    def apply(self, plan: LimitPlan) -> None:
        """Replace the table, unless it still is as this plan left it."""
        if self._applied == (plan, self._list()):
            return
        try:
            if not self._record.exists():
                write_atomically(self._record, self._name)
        except OSError as error:
            raise NetworkDriverError(f"cannot write {self._record}: {error}") from error
        run_tool("nft", "-f", "-", stdin=ruleset(self._name, plan))
        listed = self._list()
        self._applied = (plan, listed) if listed else None

    def _list(self) -> str:
        try:
            return run_tool("nft", "list", "table", "inet", self._name)
        except NetworkDriverError:
            return ""

    def is_recorded(self) -> bool:
        """Return whether the table may exist."""
        return self._record.exists()

    def remove(self) -> None:
        """Remove the table if an agent has created one."""
        name = read_or_empty(self._record)
        if name:
            run_tool("nft", "-f", "-", stdin=removal(name))
        self._record.unlink(missing_ok=True)


class LimitSources(NamedTuple):
    """The informers for all Namespaces, all EndpointSlices and this node's pods. The caller runs them."""

    namespaces: Informer
    slices: Informer | None
    pods: Informer


class EgressLimiter:
    """Follows the limit. `node` is the part of the plan that never changes."""

    def __init__(
        self, table: LimitTable, node: LimitPlan, sources: LimitSources, confined: ConfinedClients, clock: Clock
    ) -> None:
        self._table = table
        self._node = node
        self._sources = sources
        self._confined = confined
        self._clock = clock
        self._admitted: dict[str, Sequence[str]] = {}
        """The addresses of pods by UID, which their status may not have yet."""
        self._wake = asyncio.Event()
        self._lock = asyncio.Lock()
        sources.namespaces.on_event(lambda *_: self._wake.set())

    def _limit(self) -> EgressLimit | None:
        return EgressLimit.of(self._sources.namespaces.get("", EgressLimit.NAMESPACE))

    async def admit(self, pod: ObjView, own_addresses: Sequence[str]) -> None:
        """Return once the limit covers a pod. One on the host's network has no addresses. Raises NetworkDriverError."""
        await self._sources.namespaces.wait_settled()
        limit = self._limit()
        if limit is None:
            return
        if not own_addresses and limit.forbids_host_network(pod):
            raise NetworkDriverError(
                f"the pod would use the host's network, but in this cluster {limit.describe()}; run the node as root "
                "with a pod network, or run the drill with `--allow-egress all`"
            )
        self._admitted[pod["metadata"]["uid"]] = own_addresses
        await self._sync()

    async def run(self, degraded: Degradations) -> None:
        """Apply and repair the table until cancelled."""
        await self._sources.namespaces.wait_settled()
        while True:
            self._wake.clear()
            try:
                await self._sync()
                degraded.clear(FAILING)
            except NetworkDriverError as error:
                log.warning("egress_limit_not_applied", error=str(error))
                message = f"The cluster's limit on egress cannot be updated, so no pod starts under it: {error}."
                degraded.report(Degradation(DegradedCondition.NETWORK, FAILING, message))
            if self._table.is_recorded():
                await wait_event(self._wake, self._clock, CHECK_SECONDS)
            else:
                await self._wake.wait()

    async def _sync(self) -> None:
        async with self._lock:
            limit = self._limit()
            self._confined.set_everyone(is_confined=limit is not None and not limit.ranges)
            if limit is not None:
                await self._sources.pods.wait_synced()
                await asyncio.to_thread(self._table.apply, self._plan(limit))
            elif self._table.is_recorded():
                await asyncio.to_thread(self._table.remove)

    def _plan(self, limit: EgressLimit) -> LimitPlan:
        return replace(
            self._node,
            own_pods=(*self._node.own_pods, *sorted(self._pod_addresses())),
            allowed=tuple(map(str, limit.ranges)),
            places=(*self._node.places, *sorted(self._api_servers())),
        )

    def _pod_addresses(self) -> set[str]:
        """Return the addresses of this node's pods. CNI plugins may take them from outside of the node's ranges."""
        live = {pod["metadata"]["uid"]: pod for pod in self._sources.pods.list() if not is_terminal(pod)}
        self._admitted = {uid: addresses for uid, addresses in self._admitted.items() if uid in live}
        found: set[str] = set()
        for uid, pod in live.items():
            on_host = {entry["ip"] for entry in pod.get("status", {}).get("hostIPs") or ()}
            found |= set(self._admitted.get(uid, pod_ips(pod))) - on_host
        return found

    def _api_servers(self) -> Iterator[Place]:
        for found in self._sources.slices.list("default") if self._sources.slices else ():
            if labels_of(found).get("kubernetes.io/service-name") == "kubernetes" and found["addressType"] != "FQDN":
                ports = [port["port"] for port in found.get("ports") or () if port.get("port")]
                yield from (Place(address, "TCP", port) for address in slice_addresses([found]) for port in ports)
