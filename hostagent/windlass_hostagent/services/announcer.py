"""Announces the load balancer addresses that are assigned to this node, while its heartbeats reach the API server."""

import asyncio
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from windlass import Clock, NetworkDriverError, ObjView
from windlass.aio import wait_event
from windlass.logs import get_logger
from windlass.plugin.interfaces.proxy import ANNOUNCED_BY, STANDBY_NODES, AddressAnnouncing, balancer_records
from windlass_hostagent.node.lease import DURATION_SECONDS
from windlass_hostagent.services.takeover import Assignment, Takeover

if TYPE_CHECKING:
    from windlass.client import Informer

RENEW_SECONDS = 8.0
RETRY_SECONDS = 1.0
HOLD_SECONDS = 20.0
"""An address expires this long after its last renewal, which is enough for the agent to restart."""
MAX_HEARTBEAT_AGE_SECONDS = 35.0
"""It also expires this long after the node's last heartbeat, before the control plane moves it (after 40 s)."""
MIN_HOLD_SECONDS = 1.0
"""The kernel counts an address's lifetime in whole seconds."""
log = get_logger(__name__)


def assignments_of(services: Iterable[ObjView], node_name: str) -> dict[str, Assignment]:
    """Return the load balancer addresses that a node announces or is a standby for. Pure."""
    found: dict[str, Assignment] = {}
    for service in services:
        records = balancer_records(service)
        node = records.get(ANNOUNCED_BY)
        standbys = tuple(filter(None, records.get(STANDBY_NODES, "").split(",")))
        if node and node_name in (node, *standbys):
            ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
            found |= {entry["ip"]: Assignment(node, standbys) for entry in ingress if entry.get("ip")}
    return found


class AddressAnnouncer:
    """Renews the announcements. `last_heartbeat` returns the monotonic time of the last Lease renewal.

    The periods above are for a Lease of the default duration. They scale with `lease_seconds`, so that the node always
    gives an address up before the control plane declares the node lost. Without `takeover`, the node is no standby.
    """

    def __init__(  # noqa: PLR0913 - the optional ones by keyword
        self,
        driver: AddressAnnouncing,
        services: Informer,
        node_name: str,
        *,
        last_heartbeat: Callable[[], float],
        clock: Clock,
        lease_seconds: int = DURATION_SECONDS,
        takeover: Takeover | None = None,
    ) -> None:
        self._scale = lease_seconds / DURATION_SECONDS
        self._driver = driver
        self._services = services
        self._node_name = node_name
        self._last_heartbeat = last_heartbeat
        self._clock = clock
        self._takeover = takeover
        self._changed = asyncio.Event()
        self._held: list[str] = []
        services.on_event(self._on_service)
        if takeover is not None:
            takeover.on_change(self._changed.set)

    def _on_service(self, _event_type: str, old: ObjView | None, new: ObjView | None) -> None:
        if assignments_of([obj for obj in (old, new) if obj is not None], self._node_name):
            self._changed.set()

    async def run(self) -> None:
        """Announce until cancelled. The announcements expire soon afterwards."""
        await self._services.wait_synced()
        while True:
            self._changed.clear()
            await wait_event(self._changed, self._clock, await self.once())

    async def once(self) -> float:
        """Announce the current addresses, and return the seconds until the next renewal."""
        assigned = assignments_of(self._services.list(), self._node_name)
        try:
            await self._announce(await self._choose(assigned))
        except NetworkDriverError as error:
            log.warning("addresses_not_announced", addresses=sorted(assigned), error=str(error))
            return RETRY_SECONDS
        is_expiring = bool(assigned) and self._hold_seconds() < HOLD_SECONDS * self._scale
        is_moving = self._takeover is not None and self._takeover.is_busy
        return RETRY_SECONDS if is_expiring or is_moving else RENEW_SECONDS * self._scale

    async def _choose(self, assigned: dict[str, Assignment]) -> list[str]:
        if self._takeover is not None:
            return await self._takeover.choose(assigned, self._held)
        return sorted(address for address, assignment in assigned.items() if assignment.node == self._node_name)

    async def _announce(self, addresses: list[str]) -> None:
        seconds = self._hold_seconds()
        if seconds < MIN_HOLD_SECONDS:
            if self._held:
                reason = "node heartbeats are not reaching the API server"
                log.warning("addresses_given_up", addresses=self._held, reason=reason)
            addresses = []
            seconds = MIN_HOLD_SECONDS
        if addresses or self._held:
            await self._driver.announce(addresses, seconds)
        if addresses != self._held:
            log.info("addresses_announced", addresses=addresses)
        self._held = addresses

    def _hold_seconds(self) -> float:
        heartbeat_age = self._clock.monotonic() - self._last_heartbeat()
        return min(HOLD_SECONDS * self._scale, MAX_HEARTBEAT_AGE_SECONDS * self._scale - heartbeat_age)
