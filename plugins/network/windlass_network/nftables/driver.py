"""The `nftables` proxy: one table, `inet windlass`, changed by one transaction at a time.

The rules outlive the agent. A start replaces the whole table in one transaction, so a crash at any moment leaves either
the old rules or the new ones.
"""

import asyncio
import gc
import socket
from collections.abc import AsyncIterator, Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any

from windlass import NetworkDriverError
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation
from windlass.plugin.interfaces.network import NodePeer
from windlass.plugin.interfaces.proxy import POD_PREFIX, NodeProxyConfig, ProxyProblem, Served, ServiceKey
from windlass_hostlib.hostnet.inbound.model import Filter
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.nft_support import try_ruleset
from windlass_network.host_routes import HostRoutes, overlap_degradations, read_host_routes
from windlass_network.netlink import link_names, with_netlink
from windlass_network.nftables.bridged import filter_bridges_of
from windlass_network.nftables.flows import UDP_PROTOCOLS, FlowTable, UdpFrontends, removed_routes, reset_routes
from windlass_network.nftables.gate.cluster import describe_cluster
from windlass_network.nftables.gate.keeper import POLL_SECONDS, Gate
from windlass_network.nftables.monitor import Poll
from windlass_network.nftables.nft import Nft
from windlass_network.nftables.node_ports import listeners_on, plan_node_ports, ports_on_node, read_listeners
from windlass_network.nftables.ruleset import Rendered, pick_chain, picks_for, place_of, render, rules_of, skeleton
from windlass_network.nftables.state import TableState
from windlass_network.nftables.trial import sample_table
from windlass_network.services import kernel
from windlass_network.services.frontends import Frontend, age_of, family_of, plan_frontends
from windlass_network.services.link_addresses import LinkAddresses, claimed
from windlass_network.services.martians import is_within
from windlass_network.userspace.claims import Place
from windlass_network.userspace.listeners import Listeners

log = get_logger(__name__)

Frontends = Mapping[ServiceKey, list[Frontend]]
PortUse = tuple[set[tuple[str, int]], frozenset[Place]]
"""The node ports that a Service uses, and the host's listeners on them."""


@dataclass(slots=True)
class _Plan:
    """What some Services need: elements of the table, and sockets on loopback."""

    rendered: dict[ServiceKey, Rendered | None] = field(default_factory=dict)
    frontends: dict[ServiceKey, list[Frontend]] = field(default_factory=dict)
    sockets: dict[ServiceKey, dict[Place, Frontend]] = field(default_factory=dict)
    ports: dict[ServiceKey, PortUse] = field(default_factory=dict)
    stray_pods: dict[ServiceKey, set[str]] = field(default_factory=dict)
    problems: list[ProxyProblem] = field(default_factory=list)


class NftablesProxy:
    """The driver."""

    forwards_all_ports = True

    def __init__(self, nft: Nft | None = None) -> None:
        self._nft = nft or Nft()
        self._config: NodeProxyConfig | None = None
        self._skeleton: list[str] = []
        self._sees_bridged = True
        self._host = HostRoutes()
        self._rules: dict[str, int] = {}
        self._intact_during: int | None = None
        self._claim: socket.socket | None = None
        self._state: TableState | None = None
        self._frontends: dict[ServiceKey, list[Frontend]] = {}
        self._ports: dict[ServiceKey, PortUse] = {}
        self._gate = Gate.in_namespace(self._nft.namespace)
        self._peers: Sequence[NodePeer] = ()
        self._stray_pods: dict[ServiceKey, set[str]] = {}
        self._loopback = Listeners()
        self._announced = LinkAddresses()
        self._flows = FlowTable()
        self._lock = asyncio.Lock()
        self._pool = ThreadPoolExecutor(1, thread_name_prefix="nftables")

    async def _run[T](self, function: Callable[[Any], T]) -> T:
        return await with_netlink(function, self._pool, self._nft.namespace)

    def _ready(self) -> NodeProxyConfig:
        if self._config is None:
            raise NetworkDriverError("the node's proxy has not been set up")
        return self._config

    def try_rules(self) -> str:
        """Return why the kernel rejects the table, or ''. Blocks, and changes nothing."""
        return try_ruleset(sample_table())

    async def setup(self, config: NodeProxyConfig) -> None:
        """Route the Service ranges. The rules are installed by the first `sync`."""

        def work(netlink: Any) -> bool:
            self._claim = self._claim or kernel.claim_node()
            if self._claim is None:
                return False
            self._host = _route_services(netlink, config)
            return filter_bridges_of(
                netlink, config.source_addresses or [cidr.partition("/")[0] for cidr in config.pod_cidrs]
            )

        self._sees_bridged = await self._run(work)
        if self._claim is None:
            raise NetworkDriverError("another host agent already runs a Service proxy in this network namespace")
        self._skeleton = skeleton(config, self._host, sees_bridged=self._sees_bridged)
        self._config = config

    async def set_peers(self, peers: Sequence[NodePeer]) -> None:
        """Let these nodes reach the published ports, whatever the host's firewall allows."""
        async with self._lock:
            self._peers = peers
            if self._state is not None:
                await self._sync_gate()

    @property
    def host_filters(self) -> Sequence[Filter]:
        """The rules of the host's firewall that apply to published ports."""
        return self._gate.filters

    @property
    def host_filters_changed(self) -> asyncio.Event:
        """Set when `host_filters` has changed. Its reader clears it."""
        return self._gate.filters_changed

    async def _sync_gate(self) -> None:
        with entered(self._nft.namespace):
            links = link_names()
            uplinks = list(_uplinks(self._host))
        cluster = describe_cluster(self._ready(), self._host, self._peers, links, uplinks)
        stray_pods = sorted(address for addresses in self._stray_pods.values() for address in addresses)
        await self._gate.sync(replace(cluster, stray_pods=stray_pods))

    async def sync(self, services: Mapping[ServiceKey, Served]) -> Sequence[ProxyProblem]:
        """Replace the table. If two Services claim one address and port, the older one gets it."""
        async with self._lock:
            self._ready()
            ordered = sorted(services, key=lambda key: age_of(services[key], key))
            with _no_collections():
                plan = await asyncio.to_thread(self._plan, {key: services[key] for key in ordered})
                self._stray_pods = plan.stray_pods
                await self._sync_gate()  # first, so that no port is open for a moment
                taken = await self._rebuild(plan.rendered)
            former = self._frontends
            self._frontends = plan.frontends
            self._ports = plan.ports
            await self._forget_flows(former, plan.frontends, everywhere=True)
            return [*plan.problems, *taken, *await self._loopback.replace(plan.sockets)]

    async def apply(self, changes: Mapping[ServiceKey, Served | None]) -> Sequence[ProxyProblem]:
        """Apply changes by updating the table's elements."""
        async with self._lock:
            self._ready()
            if self._state is None:
                raise NetworkDriverError("nothing has been synced yet")
            plan = await asyncio.to_thread(self._plan, changes)
            rendered = plan.rendered
            frontends = plan.frontends
            problems = [*plan.problems, *await self._loopback.change(plan.sockets)]
            for key in changes:
                self._ports.pop(key, None)
            self._ports |= plan.ports
            if all(self._frontends.get(key, []) == frontends.get(key, []) for key in changes):
                return problems
            await self._prepare_gate(changes, plan)
            lines, taken = self._state.change(rendered)
            if self._state.lacks(rendered.values()):
                # nft 1.0 rejects a new chain that looks up a `typeof` map from an earlier transaction.
                await self._rebuild(self._state.rendered(), self._state)
            elif lines:
                await self._commit(lines, self._state)
            former = {}
            for key in changes:
                former[key] = self._frontends.pop(key, [])
            self._frontends |= frontends
            await self._forget_flows(former, frontends)
            return [*problems, *taken]

    async def _prepare_gate(self, changed: Collection[ServiceKey], plan: _Plan) -> None:
        """Update the gate before a change is committed: a port may have been denied just before it is published."""
        kept = {key: addresses for key, addresses in self._stray_pods.items() if key not in changed}
        stray_pods = kept | plan.stray_pods
        if stray_pods != self._stray_pods or self._gate.is_outdated():
            self._stray_pods = stray_pods
            await self._sync_gate()

    async def _rebuild(
        self, rendered: Mapping[ServiceKey, Rendered | None], former: TableState | None = None
    ) -> list[ProxyProblem]:
        """Replace the whole table in one transaction."""
        picks = picks_for(rendered.values())
        state = TableState(picks)
        if former is not None:
            state.keep_claims(former)
        lines, taken = await asyncio.to_thread(state.change, rendered)
        table = [*self._skeleton, *(pick_chain(kind, count) for kind, count in sorted(picks))]
        await self._commit([*table, *lines], state)
        self._rules = rules_of(table)
        log.info("services_synced", **state.statistics())
        return taken

    def _plan(self, services: Mapping[ServiceKey, Served | None]) -> _Plan:
        """Plan some Services. Blocks if one of them has a port on the node."""
        plan = _Plan()
        node = self._ready()
        all_listeners = cache(self._read_listeners)
        for key, state in services.items():
            plan.rendered[key] = None
            plan.sockets[key] = {}
            if state is None:
                continue
            frontends, problems = plan_frontends(state, node)
            if key[1].startswith(POD_PREFIX) and (addresses := _endpoints_outside(frontends, node.pod_cidrs)):
                plan.stray_pods[key] = addresses
            if ports := ports_on_node(frontends):
                listeners = listeners_on(ports, all_listeners())
                plan.ports[key] = ports, listeners
                frontends, plan.sockets[key], in_use = plan_node_ports(key, frontends, listeners, node)
                problems += in_use
            plan.frontends[key] = frontends
            plan.rendered[key] = render(frontends)
            plan.problems += problems
        return plan

    def _read_listeners(self) -> set[Place]:
        with entered(self._nft.namespace):
            return read_listeners()

    async def _commit(self, lines: Sequence[str], state: TableState) -> None:
        """Commit a transaction. After a failure the state is unknown, and only a `sync` restores it."""
        self._state = None
        with self._gate.watch.own_transaction():
            await self._nft.commit(lines)
        self._state = state

    async def _forget_flows(self, before: Frontends, now: Frontends, *, everywhere: bool = False) -> None:
        """Delete the conntrack entries that contradict the table.

        UDP flows are compared on the ports whose frontends changed. They are compared `everywhere` after a time in
        which the table may have been missing or outdated.
        """
        routes = {route for key in before for route in removed_routes(before[key], now.get(key, []))}
        resets = {route for key in before for route in reset_routes(before[key], now.get(key, []))}
        changed = _udp(before) ^ _udp(now)
        versions = {frontend.family for frontend in changed}
        if everywhere:
            versions |= {*map(family_of, self._ready().service_cidrs), *(frontend.family for frontend in _udp(now))}
        changed_ports = {frontend.port for frontend in changed}
        ports = None if everywhere or 0 in changed_ports else changed_ports

        def work(netlink: Any) -> None:
            if routes:
                self._flows.forget_unanswered(routes)
            if versions:
                frontends = UdpFrontends(self._served_udp(), kernel.local_addresses(netlink))
                for version in versions:
                    self._flows.forget_stale_udp(frontends, version, ports)
            if resets:
                self._flows.reset(resets)

        try:
            if routes or versions:
                await self._run(work)
        except NetworkDriverError as error:
            log.warning("flows_not_forgotten", error=str(error))

    def _served_udp(self) -> Iterator[Frontend]:
        """Yield the UDP frontends, except for those whose place belongs to another Service."""
        assert self._state is not None
        for key, frontends in self._frontends.items():
            udp = (frontend for frontend in frontends if frontend.protocol in UDP_PROTOCOLS)
            yield from (frontend for frontend in udp if self._state.owner(place_of(frontend)) == key)

    async def announce(self, addresses: Sequence[str], seconds: float) -> None:
        """Make the kernel respond for these addresses on the node's link."""
        node_ip = self._ready().node_ips[0]
        await self._run(lambda netlink: self._announced.announce(netlink, node_ip, addresses, seconds))

    async def claimed_by_others(self, addresses: Sequence[str]) -> Collection[str]:
        """Return the addresses for which another machine responds on the node's link."""
        node_ip = self._ready().node_ips[0]
        # Not in the driver's own thread, where the wait would delay updates of the table.
        return await with_netlink(lambda netlink: claimed(netlink, node_ip, addresses), None, self._nft.namespace)

    def watch_damage(self) -> AsyncIterator[None]:
        """Yield when another program may have changed the table or the host's firewall."""
        return self._nft.monitor.watch(Poll(self._gate.is_outdated, POLL_SECONDS))

    async def check(self) -> None:
        """Follow the host's firewall. Raise if the table was changed, or the host's routes or sockets have."""
        async with self._lock:
            config = self._ready()
            if self._state is None:
                raise NetworkDriverError("the last update of the nftables table failed")
            if not await self._is_intact(self._state):
                self._state = None
                raise NetworkDriverError("the table inet windlass was changed or removed by another program")
            host = await self._run(lambda netlink: _route_services(netlink, config))
            if skeleton(config, host, sees_bridged=self._sees_bridged) != self._skeleton:
                raise NetworkDriverError("the host's routes have changed")
            self._host = host
            await self._sync_gate()
            await self._loopback.retry()
            listeners = await asyncio.to_thread(self._read_listeners) if self._ports else set()
            if any(listeners_on(ports, listeners) != known for ports, known in self._ports.values()):
                raise NetworkDriverError("a host process has opened or closed a port that the cluster uses")

    async def _is_intact(self, state: TableState) -> bool:
        watch = self._nft.monitor.unbroken_watch()
        if watch is not None and watch == self._intact_during:
            return True
        if self._nft.monitor.is_tampered or await self._nft.rules() != {**self._rules, **state.expected_rules()}:
            return False
        self._intact_during = watch
        return True

    async def degradations(self) -> Sequence[Degradation]:
        """Report host networks that overlap a Service range, and a firewall that cannot be applied."""
        cidrs = self._config.service_cidrs if self._config is not None else ()
        overlaps = [
            degradation
            for cidr in cidrs
            for degradation in overlap_degradations("Service", cidr, self._host.overlapping(cidr))
        ]
        return [*overlaps, *self._gate.degradations()]

    async def teardown(self) -> None:
        """Remove table and routes, unless another agent here still uses them."""

        def claim(_netlink: Any) -> socket.socket | None:
            return self._claim or kernel.claim_node()

        def leave(netlink: Any) -> None:
            self._flows.close()
            kernel.unroute_services(netlink)

        async with self._lock:
            self._loopback.close()
            self._claim = await self._run(claim)
            if self._claim is None:
                return
            await self._nft.drop()
            await self._gate.remove()
            await self._run(leave)
            self._claim.close()
            self._claim = None
            self._config = None
            self._state = None
            self._frontends = {}


def _udp(frontends: Frontends) -> set[Frontend]:
    return {frontend for found in frontends.values() for frontend in found if frontend.protocol in UDP_PROTOCOLS}


def _endpoints_outside(frontends: Sequence[Frontend], cidrs: Sequence[str]) -> set[str]:
    addresses = {endpoint.address for frontend in frontends for endpoint in frontend.endpoints}
    return {address for address in addresses if not is_within(address, cidrs)}


def _uplinks(host: HostRoutes) -> Iterator[str]:
    """Yield the names of the links that have a default route, and that still exist."""
    for route in host.defaults:
        with suppress(OSError):
            yield socket.if_indextoname(route.link)


def _route_services(netlink: Any, config: NodeProxyConfig) -> HostRoutes:
    """Fit the routes of the Service ranges to the host's, and return those. The kernel drops ours with their source."""
    host = read_host_routes(netlink, map(family_of, [*config.service_cidrs, *config.pod_cidrs]))
    kernel.route_services(netlink, config.service_cidrs, config.source_addresses, host)
    return host


@contextmanager
def _no_collections() -> Iterator[None]:
    """Pause the cycle collector.

    A plan creates a million small objects without cycles, and each collection visits all.
    """
    was_on = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_on:
            gc.enable()
