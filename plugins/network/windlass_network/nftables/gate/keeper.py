"""Keeps the gate's table in step with the host's firewall and with the cluster."""

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress

from windlass import NetworkDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass_hostlib.hostnet.inbound.model import Action, Filter
from windlass_network.netlink import in_thread
from windlass_network.nftables.gate.ruleset import TABLE, Cluster, ruleset
from windlass_network.nftables.gate.watch import FirewallWatch
from windlass_network.nftables.nft import Nft

POLL_SECONDS = 2.0
RELOAD_SECONDS = 1.5
"""A filter that disappears stays in force for this long, because a firewall that is reloaded disappears briefly."""
CLOSED = tuple(Filter(version, "", "", "closed", Action.DROP, {"closed": ()}) for version in (4, 6))
log = get_logger(__name__)


class Gate:
    """The gate of one node. `filters` are those that it enforces. One task at a time may call its coroutines."""

    def __init__(self, nft: Nft, watch: FirewallWatch, now: Callable[[], float] = time.monotonic) -> None:
        self._nft = nft
        self.watch = watch
        self._now = now
        self.filters: Sequence[Filter] = CLOSED
        self.filters_changed = asyncio.Event()
        self._reloading_until: float | None = None
        self._planned: tuple[Sequence[Filter], Cluster] | None = None
        self._rule_counts: Counter[str] = Counter()
        self._read_error = ""
        self._commit_error = ""

    @classmethod
    def in_namespace(cls, namespace: str) -> Gate:
        """Return the gate of a network namespace; '' is the current one."""
        return cls(Nft(table=TABLE, namespace=namespace), FirewallWatch(namespace))

    def is_outdated(self) -> bool:
        """Return whether the firewall has to be read again. Cheap."""
        return self._reloading_until is not None or self.watch.has_changed()

    async def sync(self, cluster: Cluster) -> None:
        """Follow the firewall, and repair the table. Raises NetworkDriverError if it cannot even close all ports."""
        is_outdated = self.is_outdated()
        if is_outdated or self._read_error:
            await self._read()
        plan = self.filters, cluster if self.filters else Cluster()
        is_installed = plan == self._planned and not self._commit_error
        if not is_installed or (is_outdated and self.filters and not await self._is_intact()):
            self._planned = None
            await self._install(cluster)
            self._planned = plan

    async def _read(self) -> None:
        """Update `filters`. They stay as they are if the firewall cannot be read, and at first that is closed."""
        try:
            filters = await in_thread(None, self.watch.read)
        except NetworkDriverError as error:
            self._read_error = str(error)
            return
        self._read_error = ""
        if self.filters is not CLOSED and len(filters) < len(self.filters):
            if self._reloading_until is None:
                self._reloading_until = self._now() + RELOAD_SECONDS
            if self._now() < self._reloading_until:
                return
        self._reloading_until = None
        if filters != self.filters:
            log.info("host_firewall_read", filters=[f"IPv{one.version} {one.tool} {one.table}" for one in filters])
            self.filters_changed.set()
        self.filters = filters

    async def _is_intact(self) -> bool:
        return Counter(await self._nft.rules()) == self._rule_counts

    async def _install(self, cluster: Cluster) -> None:
        self._commit_error = ""
        with suppress(NetworkDriverError):
            await self._commit(ruleset(self.filters, cluster))
            return
        try:
            # Before Linux 5.11, this hook cannot reject.
            await self._commit(ruleset(self.filters, cluster, can_reject=False))
        except NetworkDriverError as error:
            if not self.filters:
                raise
            self._commit_error = str(error)
            await self._commit(ruleset(CLOSED, cluster, can_reject=False))

    async def _commit(self, lines: Sequence[str]) -> None:
        with self.watch.own_transaction():
            await self._nft.commit(lines)
        self._rule_counts = Counter(line.split()[4] for line in lines if line.startswith("add rule "))

    def degradations(self) -> list[Degradation]:
        """Report a firewall that cannot be read or copied."""
        error = self._commit_error or self._read_error
        if not error:
            return []
        is_closed = self._commit_error or self.filters is CLOSED
        effect = "are closed to other machines" if is_closed else "do not follow its changes"
        message = (
            f"The host's firewall cannot be applied to published ports, so they {effect} until this is fixed: {error}."
        )
        return [Degradation(DegradedCondition.NETWORK, "HostFirewall", message)]

    async def remove(self) -> None:
        """Remove the table."""
        self._planned = None
        await self._nft.drop()
