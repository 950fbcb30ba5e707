"""Records on the Node which ports its firewall closes, so that `apply` and `why` can report them from any machine."""

import asyncio
from collections.abc import Callable, Sequence
from typing import Protocol, runtime_checkable

from windlass import ApiError, NetworkDriverError, ObjView
from windlass.aio import wait_event
from windlass.apimachinery.meta import annotations_of
from windlass.apis.resources import NODES
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.services.closed_ranges import summarize
from windlass_hostlib.hostnet.inbound.model import Filter
from windlass_hostlib.hostnet.inbound.outside import read_outside
from windlass_hostlib.reachability.topology import host_addresses
from windlass_kinds.rules.firewalls import CLOSED_PORTS

REFRESH_SECONDS = 60.0
"""The host's addresses and the other nodes change without a change of the firewall."""
RETRY_SECONDS = 10.0
log = get_logger(__name__)


@runtime_checkable
class HostFiltering(Protocol):
    """A proxy whose published ports obey the host's firewall."""

    @property
    def host_filters(self) -> Sequence[Filter]:
        """The filters in force. While the firewall has not been read, they are placeholders without a `tool`."""

    @property
    def host_filters_changed(self) -> asyncio.Event:
        """Set when `host_filters` has changed. Its reader clears it."""


class FirewallRecord:
    """Keeps the annotation current. A host without a firewall starts no process for it, and writes nothing."""

    def __init__(
        self, context: AgentContext, proxy: object, pod_ranges: Sequence[str], nodes: Callable[[], Sequence[ObjView]]
    ) -> None:
        self._context = context
        self._proxy = proxy if isinstance(proxy, HostFiltering) else None
        self._pod_ranges = pod_ranges
        self._nodes = nodes

    async def run(self) -> None:
        """Sync until cancelled. With another proxy, only remove a record that the previous one has left."""
        clock = housekeeping(self._context.clock)
        while True:
            try:
                await self.sync()
            except (ApiError, NetworkDriverError, OSError) as error:
                log.warning("closed_ports_not_recorded", error=str(error), retry_seconds=RETRY_SECONDS)
                await clock.sleep(RETRY_SECONDS)
                continue
            if self._proxy is None:
                return
            await wait_event(self._proxy.host_filters_changed, clock, REFRESH_SECONDS)
            self._proxy.host_filters_changed.clear()

    async def sync(self) -> None:
        """Write the annotation if it differs. Raises ApiError, NetworkDriverError and OSError."""
        context = self._context
        filters = self._proxy.host_filters if self._proxy else ()
        if not all(found.tool for found in filters):
            return
        text = await self._describe(filters) if filters else None
        if annotations_of(context.node or {}).get(CLOSED_PORTS) != text:
            patch = {"metadata": {"annotations": {CLOSED_PORTS: text}}}
            context.note_node(await context.client.patch(NODES, context.node_name, patch))

    async def _describe(self, filters: Sequence[Filter]) -> str | None:
        cluster = [*self._pod_ranges, *(address for node in self._nodes() for address in host_addresses(node))]
        outside = await asyncio.to_thread(read_outside, self._pod_ranges)
        firewall = await asyncio.to_thread(summarize, filters, outside, cluster)
        return firewall.to_text() if firewall.closed else None
