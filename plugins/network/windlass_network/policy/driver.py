"""Enforces NetworkPolicies with one nftables table per node, changed by one transaction at a time.

A start replaces the table in one transaction, so a crash at any moment leaves either the old rules or the new ones.
"""

import asyncio
from collections.abc import AsyncIterator, Collection, Mapping

from pyroute2.iproute import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from windlass import NetworkDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.policy import PolicyKey, PolicyState
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.nft_support import TRIAL_TABLE, try_ruleset
from windlass_network.nftables.bridged import filter_bridges_of
from windlass_network.nftables.nft import Nft
from windlass_network.policy.plan import plan_changes
from windlass_network.policy.ruleset import (
    EMPTY,
    Content,
    render_gates,
    render_policy,
    rules_of_skeleton,
    skeleton,
    table_of,
    union,
)

log = get_logger(__name__)


class NftablesPolicies:
    """The driver."""

    blocks_dns = True

    def __init__(self, node_name: str, nft: Nft | None = None) -> None:
        self._table = table_of(node_name)
        self._nft = nft or Nft(table=self._table)
        self._policies: dict[PolicyKey, PolicyState] = {}
        self._rendered: dict[PolicyKey, Content] = {}
        self._content: Content | None = None
        self._filtered: set[str] = set()
        """Addresses of pods whose bridge is known to be filtered."""
        self._lock = asyncio.Lock()

    def try_rules(self) -> str:
        """Return why the kernel rejects the table, or ''. Blocks, and changes nothing."""
        return try_ruleset(skeleton(TRIAL_TABLE))

    async def setup(self) -> None:
        """Check that the kernel can filter packets between two pods of one bridge."""
        self._filtered = set()
        await asyncio.to_thread(self._filter_bridges, ())

    def _filter_bridges(self, pods: Collection[str]) -> None:
        try:
            with entered(self._nft.namespace), IPRoute() as netlink:
                available = filter_bridges_of(netlink, pods)
        except (NetlinkError, OSError) as error:
            raise NetworkDriverError(f"pods on the same node cannot be isolated from each other: {error}") from error
        if not available:
            raise NetworkDriverError("pods on the same node cannot be isolated without the kernel module br_netfilter")

    async def sync(self, policies: Mapping[PolicyKey, PolicyState]) -> None:
        """Replace the table."""
        async with self._lock:
            self._policies = dict(policies)
            self._rendered = {key: render_policy(key, state) for key, state in policies.items()}
            await self._commit(EMPTY, skeleton(self._table))
            log.info("policies_synced", policies=len(policies))

    async def apply(self, changes: Mapping[PolicyKey, PolicyState | None]) -> None:
        """Change elements, and the rules of policies whose text has changed."""
        async with self._lock:
            if self._content is None:
                raise NetworkDriverError("nothing has been synced yet, or the last update of the nftables table failed")
            for key, state in changes.items():
                self._policies.pop(key, None)
                self._rendered.pop(key, None)
                if state is not None:
                    self._policies[key] = state
                    self._rendered[key] = render_policy(key, state)
            await self._commit(self._content, [])

    async def _commit(self, before: Content, first: list[str]) -> None:
        """Commit a transaction. After a failure the table's content is unknown, and only a `sync` restores it."""
        wanted = union([render_gates(self._policies), *self._rendered.values()])
        lines = [*first, *plan_changes(self._table, before, wanted)]
        self._content = None
        pods = {pod for state in self._policies.values() for pod in state.pods}
        if new := pods - self._filtered:
            await asyncio.to_thread(self._filter_bridges, new)
        self._filtered = pods
        if lines:
            await self._nft.commit(lines)
        self._content = wanted

    def watch_damage(self) -> AsyncIterator[None]:
        """Yield when another program may have changed the table."""
        return self._nft.monitor.watch()

    async def check(self) -> None:
        """Compare the chains and how many rules each has with what was applied."""
        async with self._lock:
            if self._content is None:
                raise NetworkDriverError("the last update of the nftables table failed")
            expected = {name: len(rules) for name, rules in self._content.chains.items()}
            if self._nft.monitor.is_tampered or await self._nft.rules() != rules_of_skeleton() | expected:
                self._content = None
                raise NetworkDriverError(f"the table {self._table} was changed or removed by another program")

    async def teardown(self) -> None:
        """Remove the table."""
        async with self._lock:
            self._content = None
            await self._nft.drop()
