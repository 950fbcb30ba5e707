"""The `bridge` network.

It has one bridge per node, a veth pair per sandbox, addresses from the pod CIDR, and a tunnel to other nodes.

Netlink calls block, so they run in thread pools. One lock per sandbox orders its operations.
"""

import asyncio
import re
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from windlass import NetworkDriverError
from windlass.aio import shielded
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation
from windlass.plugin.interfaces.network import Attachment, NodeNetworkConfig, NodePeer
from windlass_hostlib.encryption import DEFAULT_PORT
from windlass_hostlib.following import NodeAccess
from windlass_hostlib.host_access import HostAccess
from windlass_hostlib.hostnet.br_netfilter import load_br_netfilter
from windlass_hostlib.hostnet.ipam import FileIpam
from windlass_hostlib.hostnet.ranges import check_ranges
from windlass_hostlib.hostnet.traffic import NODE_LINK
from windlass_network.bridge import links, overlay
from windlass_network.bridge.host import HostIntegration
from windlass_network.bridge.modes import HOST_GATEWAY, NO_OVERLAY, VXLAN
from windlass_network.bridge.peers_plan import (
    OverlayPlan,
    PeerRoute,
    choose_mtu,
    overlay_interface,
    plan_overlay,
    plan_peers,
    spans_hosts,
)
from windlass_network.bridge.plan import NodePlan, SandboxPlan, host_interface, plan_node, plan_sandbox
from windlass_network.host_routes import HostRoutes
from windlass_network.netlink import index_of, remove_link, with_netlink
from windlass_network.wireguard.node import Encryption
from windlass_network.wireguard.site import Site

THREADS = 4
REMOVAL_THREADS = 16
"""The kernel waits some 30 ms for RCU when it removes a link. Concurrent removals share that wait."""
DEFAULT_BRIDGE = "wl0"
log = get_logger(__name__)


class BridgeDriver:
    """The driver. `mtu` 0 derives it from the host's link; `mode` is how pods reach other nodes.

    `namespace` is the path of the node's network namespace, if that is not this process's. `pod_links` matches the
    names of pods' interfaces that another driver creates, and `is_unbridged` returns whether they bypass the bridge.
    """

    def __init__(  # noqa: PLR0913 - keyword-only settings
        self,
        *,
        bridge: str = DEFAULT_BRIDGE,
        mtu: int = 0,
        mode: str = VXLAN,
        masquerade: bool = True,
        wireguard_port: int = DEFAULT_PORT,
        namespace: str = "",
        pod_links: re.Pattern[str] | None = None,
        is_unbridged: Callable[[], bool] = lambda: False,
    ) -> None:
        self._bridge = bridge
        self._configured_mtu = mtu
        self._mtu = self._plain_mtu = 0
        self._wireguard_port = wireguard_port
        self._encryption = Encryption(self._read_routes, self._fit_mtu)
        self._sandboxes: dict[str, str] = {}
        """The network namespace of each sandbox, whose MTU changes with the encryption."""
        self._mode = mode
        self._namespace = namespace
        self._host = HostIntegration(
            bridge, mode, masquerade=masquerade, namespace=namespace, pod_links=pod_links, is_unbridged=is_unbridged
        )
        self._config: NodeNetworkConfig | None = None
        self._underlay = ""
        self._peers: Sequence[NodePeer] | None = None
        self._overlay: OverlayPlan | None = None
        self._routes: Sequence[PeerRoute] | None = None
        self._skipped: Sequence[str] = []
        self._plan: NodePlan | None = None
        self._ipams: list[FileIpam] = []
        self._index = 0
        self._locks: dict[str, asyncio.Lock] = {}
        self._pool = ThreadPoolExecutor(THREADS, thread_name_prefix="bridge")
        self._removal_pool = ThreadPoolExecutor(REMOVAL_THREADS, thread_name_prefix="bridge-removal")

    async def _run[T](self, function: Callable[[Any], T], pool: Executor | None = None) -> T:
        # Shielded, so that a thread never outlives its caller's lock or list of sandboxes.
        return await shielded(with_netlink(function, pool or self._pool, self._namespace))

    @property
    def pod_mtu(self) -> int:
        """The MTU of pods' interfaces. Known after `setup`."""
        return self._mtu

    def _ready(self) -> NodePlan:
        if self._plan is None:
            raise NetworkDriverError("the node's pod network has not been set up: the Node has no podCIDR yet")
        return self._plan

    async def setup(self, config: NodeNetworkConfig) -> None:
        """Create the bridge and the tunnel, and prepare the host for them."""
        if not config.pod_cidrs:
            raise NetworkDriverError(f"node {config.node_name} has no podCIDR")
        await self._run(lambda netlink: links.check_owner(netlink, self._bridge, config.state_dir))
        self._config = config
        try:
            check_ranges(config.node_ip, [*config.pod_cidrs, *config.cluster_cidrs], config.service_cidrs)
            plan = plan_node(self._bridge, config.pod_cidrs)
            ipams = [FileIpam(Path(config.state_dir) / "ipam", network) for network in plan.ranges]
            self._host.ipams = ipams
            self._index = await self._run(lambda netlink: self._set_up(netlink, config, plan))
        except ValueError as error:
            raise NetworkDriverError(str(error)) from error
        self._ipams = ipams
        self._plan = plan
        self._encryption.host_ports = self._host.host_ports(config)
        self._encryption.is_ready = True
        await self._encryption.sync()

    def use_api(self, access: NodeAccess) -> None:
        """Keep the access, by which the node learns whether to encrypt."""
        self._encryption.access = access

    async def follow_nodes(self) -> None:
        """Keep the encrypted tunnels as the Nodes describe them."""
        await self._encryption.run()

    def _read_routes(self, netlink: Any) -> HostRoutes:
        assert self._config is not None
        return self._host.read_routes(netlink, self._config)

    async def _fit_mtu(self) -> None:
        mtu = int(min(self._plain_mtu, self._encryption.mtu_limit))
        if mtu != self._mtu:
            self._mtu = mtu
            await self._run(lambda netlink: netlink.link("set", index=self._index, mtu=mtu))
            for sandbox_id in list(self._sandboxes):
                async with self._lock(sandbox_id):
                    await self._run(partial(self._set_mtu, sandbox_id))

    def _set_mtu(self, sandbox_id: str, netlink: Any) -> None:
        if path := self._sandboxes.get(sandbox_id):
            links.set_mtu(netlink, host_interface(sandbox_id), path, self._mtu)

    def _set_up(self, netlink: Any, config: NodeNetworkConfig, plan: NodePlan) -> int:
        site = Site(config, self._bridge, overlay_interface(self._bridge), self._wireguard_port)
        self._host.encrypted_link = site.link
        underlay, path_mtu = links.find_underlay(netlink, config.node_ip)
        self._encryption.use(replace(site, path_mtu=path_mtu, is_private=underlay == NODE_LINK))
        if conflict := self._host.find_conflict(self._host.read_routes(netlink, config), config):
            remove_link(netlink, overlay_interface(self._bridge))
            remove_link(netlink, self._bridge)
            raise NetworkDriverError(conflict)
        for name in (self._bridge, overlay_interface(self._bridge)):
            links.remove_former_addresses(netlink, name, plan, config.cluster_cidrs)
        load_br_netfilter()
        self._underlay = underlay if spans_hosts(config.node_ip) else ""
        self._overlay = None
        if self._mode == VXLAN and self._underlay not in {"", NODE_LINK}:
            tunnel = plan_overlay(self._bridge, config.node_name, config.node_ip, plan.ranges, path_mtu)
            overlay.ensure_overlay(netlink, tunnel)
            self._overlay = tunnel
        else:
            remove_link(netlink, overlay_interface(self._bridge))
        self._plain_mtu = choose_mtu(self._configured_mtu, path_mtu, overlay=self._overlay)
        self._mtu = int(min(self._plain_mtu, self._encryption.mtu_limit))
        host = self._host.read_routes(netlink, config)
        self._host.sync(netlink, host, config, self._underlay, self._peers, force=True)
        return links.ensure_bridge(netlink, plan, self._mtu, config.state_dir)

    async def set_peers(self, peers: Sequence[NodePeer]) -> None:
        """Route to exactly these nodes' pods, and accept their traffic."""
        node = self._ready()
        config = self._config
        if config is None or not spans_hosts(config.node_ip) or self._underlay == NODE_LINK:
            return

        def work(netlink: Any) -> None:
            host = self._host.read_routes(netlink, config)
            plan = plan_peers(self._mode, config.node_ip, node.ranges, peers, host)
            self._peers = plan.peers
            self._host.sync(netlink, host, config, self._underlay, self._peers)
            if self._mode == NO_OVERLAY:
                return
            if plan.skipped and plan.skipped != self._skipped:
                log.warning("peers_skipped", reasons=list(plan.skipped))
            self._skipped = plan.skipped
            index = overlay.ensure_overlay(netlink, self._overlay) if self._overlay else None
            installed = self._routes
            self._routes = None  # a failure leaves them unknown
            overlay.sync_peers(netlink, plan.routes, index, is_repair=plan.routes == installed)
            self._routes = plan.routes

        await self._run(work)

    async def set_access(self, access: HostAccess) -> None:
        """Apply what pods may reach, and who may reach them."""
        self._host.access = access
        config = self._config
        if config is None or self._plan is None:
            return

        def work(netlink: Any) -> None:
            self._host.sync(netlink, self._host.read_routes(netlink, config), config, self._underlay, self._peers)

        await self._run(work)
        ports = self._host.host_ports(config)
        if ports != self._encryption.host_ports:
            self._encryption.host_ports = ports
            await self._encryption.sync()

    async def degradations(self) -> Sequence[Degradation]:
        """Return the features that the host's configuration breaks."""
        return [*self._host.degradations, *self._encryption.degradations()]

    def node_addresses(self) -> Sequence[str]:
        """Return the bridge's own addresses: the pods' gateways."""
        return [address.partition("/")[0] for address in self._ready().gateways]

    async def add(self, sandbox_id: str, netns_path: str) -> Attachment:
        """Reserve addresses, then attach. A failed attachment keeps its reservation for a retry or for `delete`."""
        node = self._ready()

        def work(netlink: Any) -> SandboxPlan:
            ips = [ipam.reserve(sandbox_id) for ipam in self._ipams]
            plan = plan_sandbox(node, sandbox_id, ips)
            self._host.check_sources()
            links.attach(netlink, plan, bridge=self._index, netns_path=netns_path, mtu=self._mtu)
            return plan

        async with self._lock(sandbox_id):
            self._sandboxes[sandbox_id] = netns_path
            return _attachment(sandbox_id, await self._run(work))

    async def check(self, sandbox_id: str, netns_path: str) -> Attachment:
        """Verify the attachment."""
        node = self._ready()

        def work(netlink: Any) -> SandboxPlan:
            plan = plan_sandbox(node, sandbox_id, self._addresses(sandbox_id))
            if links.verify(netlink, plan, bridge=self._index, netns_path=netns_path) != self._mtu:
                self._set_mtu(sandbox_id, netlink)
            return plan

        self._sandboxes[sandbox_id] = netns_path
        return _attachment(sandbox_id, await self._run(work))

    def _addresses(self, sandbox_id: str) -> list[str]:
        found = [ipam.find(sandbox_id) for ipam in self._ipams]
        known = [ip for ip in found if ip is not None]
        if len(known) != len(found):
            raise NetworkDriverError(f"sandbox {sandbox_id} has no address")
        return known

    async def delete(self, sandbox_id: str, netns_path: str) -> None:  # noqa: ARG002 - the host's end is enough
        """Remove the veth pair before freeing its addresses, so that no address is ever on two links."""

        def work(netlink: Any) -> None:
            remove_link(netlink, host_interface(sandbox_id))
            for ipam in self._ipams:
                ipam.release(sandbox_id)
            self._host.check_sources()

        async with self._lock(sandbox_id):
            await self._run(work, self._removal_pool)
        self._locks.pop(sandbox_id, None)
        self._sandboxes.pop(sandbox_id, None)

    async def gc(self, valid_sandbox_ids: Sequence[str]) -> None:
        """Remove pairs and reservations of every other sandbox."""
        valid = set(valid_sandbox_ids)
        self._sandboxes = {name: path for name, path in self._sandboxes.items() if name in valid}
        keep = {host_interface(i) for i in valid}

        def work(netlink: Any) -> tuple[list[str], int]:
            removed = links.collect(netlink, self._bridge, keep)
            freed = sum(len(ipam.release_all_but(valid)) for ipam in self._ipams)
            self._host.check_sources()
            return removed, freed

        removed, freed = await self._run(work)
        if removed or freed:
            log.info("network_collected", interfaces=len(removed), addresses=freed)

    def watch_damage(self) -> AsyncIterator[None]:
        """Yield when another program may have changed the table or the openings in the host's firewall."""
        return self._host.monitor.watch()

    async def status(self) -> None:
        """Raise if the node is not set up or is damaged. Otherwise follow changes of the host's routes and firewall."""
        plan = self._ready()
        config = self._config
        tunnel = self._overlay
        assert config is not None

        def work(netlink: Any) -> None:
            host = self._host.read_routes(netlink, config)
            damage = self._host.find_conflict(host, config) or links.find_damage(netlink, plan)
            damage = damage or self._host.find_damage()
            if damage:
                raise NetworkDriverError(damage)
            if tunnel and index_of(tunnel.interface) is None:
                raise NetworkDriverError(f"interface {tunnel.interface} no longer exists")
            self._host.sync(netlink, host, config, self._underlay, self._peers)

        await self._run(work)

    async def teardown(self) -> None:
        """Remove links, routes, rules and reservations, and restore the host's settings."""
        config = self._config

        def work(netlink: Any) -> None:
            if config is not None and self._mode == HOST_GATEWAY:
                overlay.sync_peers(netlink, (), None)
            remove_link(netlink, overlay_interface(self._bridge))
            links.remove_node(netlink, self._bridge)
            for ipam in self._ipams:
                ipam.release_all_but(())
            self._host.remove(netlink, config.state_dir if config is not None else "")

        await self._encryption.remove()
        await self._run(work)
        self._plan = None
        self._peers = None

    def _lock(self, sandbox_id: str) -> asyncio.Lock:
        return self._locks.setdefault(sandbox_id, asyncio.Lock())


def _attachment(sandbox_id: str, plan: SandboxPlan) -> Attachment:
    return Attachment(sandbox_id, tuple(a.partition("/")[0] for a in plan.addresses))


def build(config: Mapping[str, Any]) -> BridgeDriver:
    """Build the driver from its configuration section."""
    return BridgeDriver(
        bridge=str(config.get("bridge") or DEFAULT_BRIDGE),
        mtu=int(config.get("mtu") or 0),
        mode=str(config.get("mode") or VXLAN),
        masquerade=bool(config.get("masquerade", True)),
        wireguard_port=int(config.get("wireguard_port") or DEFAULT_PORT),
    )
