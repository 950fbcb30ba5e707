"""Announces the load balancer addresses that are assigned to this node, while its heartbeats reach the API server."""

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from windlass import Clock, NetworkDriverError, ObjView
from windlass.aio import wait_event
from windlass.logs import get_logger
from windlass.plugin.interfaces.proxy import ANNOUNCED_BY, AddressAnnouncing
from windlass_hostagent.node.lease import DURATION_SECONDS

if TYPE_CHECKING:
    from windlass.client import Informer

RENEW_SECONDS = 8.0
RETRY_SECONDS = 1.0
HOLD_SECONDS = 20.0
"""An address expires this long after its last renewal, before it moves to another node (after 40 s without a heartbeat)."""
MAX_HEARTBEAT_AGE_SECONDS = 15.0
"""How old the node's last heartbeat may be for a renewal."""
log = get_logger(__name__)


def announced_here(services: list[Any], node_name: str) -> list[str]:
    """Return the load balancer addresses that are assigned to a node. Pure."""
    return sorted(
        {
            one["ip"]
            for service in services
            if (service["metadata"].get("annotations") or {}).get(ANNOUNCED_BY) == node_name
            for one in ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
            if one.get("ip")
        }
    )


class AddressAnnouncer:
    """Renews the announcements. `last_heartbeat` returns the monotonic time of the last Lease renewal.

    The periods above are for a Lease of the default duration. They scale with `lease_seconds`, so that the node always
    gives an address up before the control plane declares the node lost.
    """

    def __init__(
        self,
        driver: AddressAnnouncing,
        services: "Informer",
        node_name: str,
        *,
        last_heartbeat: Callable[[], float],
        clock: Clock,
        lease_seconds: int = DURATION_SECONDS,
    ) -> None:
        self._scale = lease_seconds / DURATION_SECONDS
        self._driver, self._services, self._node_name = driver, services, node_name
        self._last_heartbeat = last_heartbeat
        self._clock = clock
        self._changed = asyncio.Event()
        self._held: list[str] = []
        services.on_event(self._on_service)

    def _on_service(self, _event_type: str, old: ObjView | None, new: ObjView | None) -> None:
        if announced_here([one for one in (old, new) if one is not None], self._node_name):
            self._changed.set()

    async def run(self) -> None:
        """Announce until cancelled. The announcements expire soon afterwards."""
        await self._services.wait_synced()
        while True:
            self._changed.clear()
            await wait_event(self._changed, self._clock, await self.once())

    async def once(self) -> float:
        """Announce the current addresses, and return the seconds until the next renewal."""
        addresses = announced_here(self._services.list(), self._node_name)
        if not addresses and not self._held:
            return RENEW_SECONDS * self._scale
        if self._clock.monotonic() - self._last_heartbeat() > MAX_HEARTBEAT_AGE_SECONDS * self._scale:
            if self._held:
                log.warning(
                    "addresses_given_up", addresses=self._held, reason="node heartbeats are not reaching the API server"
                )
                self._held = []
            return RETRY_SECONDS
        try:
            await self._driver.announce(addresses, HOLD_SECONDS * self._scale)
        except NetworkDriverError as error:
            log.warning("addresses_not_announced", addresses=addresses, error=str(error))
            return RETRY_SECONDS
        if addresses != self._held:
            log.info("addresses_announced", addresses=addresses)
        self._held = addresses
        return RENEW_SECONDS * self._scale
