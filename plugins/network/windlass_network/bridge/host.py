"""Fits a node's bridge into its host: forwarding, the driver's nftables table, and the host's firewall.

The host changes while the node runs: a laptop joins another network, Docker restarts, a firewall is reloaded. So `sync`
is repeated, and writes only what differs. What it cannot fix does not stop pods; it is reported instead.
All methods block.

If the machine later joins a network that overlaps a range, the host has priority and the Node reports `RangeOverlap`.
Only pods then reach a cluster IP in that network. A node whose pod range contains an address of the host or a gateway
is not Ready.
"""

import ipaddress
import re
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from windlass import NetworkDriverError
from windlass.logs import get_logger
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.network import NodeNetworkConfig, NodePeer
from windlass_hostlib.host_access import HostAccess
from windlass_hostlib.hostnet import iptables
from windlass_hostlib.hostnet.firewall import close_firewall, open_firewall
from windlass_hostlib.hostnet.ipam import FileIpam
from windlass_hostlib.hostnet.tools import find_tool, run_tool
from windlass_hostlib.hostnet.traffic import DNS_PORTS, NODE_LINK, ClusterTraffic, Port, Tunnel
from windlass_hostlib.nft_support import FIB, load_ruleset, missing_parts
from windlass_network.bridge import forwarding, links, ruleset, sources
from windlass_network.bridge.modes import NO_OVERLAY, VXLAN
from windlass_network.bridge.neighbour_table import neighbour_degradations
from windlass_network.bridge.peers_plan import VXLAN_PORT, overlay_interface, spans_hosts
from windlass_network.bridge.plan import VETH_PREFIX, gateway
from windlass_network.host_routes import HostRoutes, overlap_degradations, read_host_routes
from windlass_network.netlink import DOCKER_BRIDGE, index_of, link_names
from windlass_network.nftables.generation import read_generation
from windlass_network.nftables.monitor import TableMonitor

PROBE_PORT = Port("tcp", 9)
"""Other nodes take a reset from this port of the gateway for a sign of life."""
log = get_logger(__name__)


class HostIntegration:
    """The host's side of one bridge. `degradations` is what the last `sync` could not fix."""

    def __init__(
        self,
        bridge: str,
        mode: str,
        *,
        masquerade: bool,
        namespace: str = "",
        pod_links: re.Pattern[str] | None = None,
        is_unbridged: Callable[[], bool] = lambda: False,
    ) -> None:
        self._is_unbridged = is_unbridged
        self._pod_links = pod_links
        self._bridge = bridge
        self._tunnel = overlay_interface(bridge)
        self.encrypted_link = self._tunnel
        """The name of the WireGuard link, which is the cluster's like the tunnel."""
        self.access = HostAccess()
        self._mode = mode
        self._masquerade = masquerade
        self._lock = threading.Lock()
        self._has_fib = True
        self._applied = ""
        """The ruleset that is in the kernel, '' if there is none."""
        self.ipams: Sequence[FileIpam] = ()
        """The reservations of the pods that the driver attaches."""
        self._source_chains: sources.Chains | None = None
        """The chains that are in the kernel, None if they are unknown."""
        self._intact_in: int | None = None
        """The nftables generation in which that ruleset was last found."""
        self._intact_during: int | None = None
        """The monitor's `unbroken_watch` at that time. Each change of a Service starts a new generation."""
        self._opened: tuple[int, ClusterTraffic] | None = None
        """The nftables generation in which the firewall was last found open, and for which traffic."""
        chains = [iptables.chain_name(hook, bridge) for hook in iptables.HOOKS]
        self.monitor = TableMonitor(ruleset.table_name(bridge), chains=chains, namespace=namespace)
        self.degradations: Sequence[Degradation] = ()

    def read_routes(self, netlink: Any, config: NodeNetworkConfig) -> HostRoutes:
        """Return the host's routes, without those of the cluster's links."""
        while True:
            own = self._own_links()
            routes = read_host_routes(netlink, _versions(config.pod_cidrs), own)
            # The plugin `ptp` gives a pod's link the gateway's address, which must not be taken for one of the host.
            if self._own_links() <= own:
                return routes

    def _own_links(self) -> set[int]:
        named = {self._bridge, self._tunnel, self.encrypted_link}
        if self._pod_links is not None:
            named.update(filter(self._is_pod_link, link_names()))
        return {index for index in map(index_of, named) if index is not None}

    def _is_pod_link(self, name: str) -> bool:
        return self._pod_links is not None and self._pod_links.fullmatch(name) is not None

    def find_conflict(self, host: HostRoutes, config: NodeNetworkConfig) -> str:
        """Return why the bridge would take the host off its network, or ''. The host has priority over its pods."""
        for cidr in config.pod_cidrs:
            if address := host.vital_address_in(cidr):
                self.degradations = overlap_degradations("pod", cidr, host.overlapping(cidr))
                return f"the node's pod range {cidr} contains {address}, an address of the host or of its gateway"
        return ""

    def sync(
        self,
        netlink: Any,
        host: HostRoutes,
        config: NodeNetworkConfig,
        underlay: str,
        peers: Sequence[NodePeer] | None,
        *,
        force: bool = False,
    ) -> None:
        """Apply everything. `underlay` is the link of the Node address, or ''; `force` rewrites the table.

        `peers` is None until they are known, so that an agent that starts does not shut them out.
        """
        with self._lock:
            found = self._sync_table(self._table_plan(netlink, config, underlay, peers), host, force=force)
            found += self._sync_sources(force=force)
            problems = self._open_firewall(self._traffic(config, underlay, peers or ()), force=force)
            found += [Degradation(DegradedCondition.NETWORK, "HostFirewall", problem) for problem in problems]
            for cidr in config.cluster_cidrs or config.pod_cidrs:
                # In mode `none`, the administrator adds the routes to other nodes' pods.
                found += overlap_degradations("pod", cidr, host.overlapping(cidr, on_link=self._mode == NO_OVERLAY))
            found += neighbour_degradations()
            for degradation in set(found) - set(self.degradations):
                log.warning("network_degraded", reason=degradation.reason, detail=degradation.message)
            self.degradations = found

    def check_sources(self) -> None:
        """Limit each pod that has an address to that address. The next `sync` reports and retries a failure."""
        with self._lock:
            self._sync_sources(force=False)

    def _sync_sources(self, *, force: bool) -> list[Degradation]:
        if not self._applied or self._pod_links is not None:  # nft does not work, or the links are another driver's
            return []
        owners = {address: owner for ipam in self.ipams for address, owner in ipam.reservations().items()}
        wanted = sources.plan_chains(owners, self.access.routers)
        present = None if force else self._source_chains
        if wanted == present:
            return []
        self._source_chains = None
        try:
            with self.monitor.own_transaction():
                run_tool("nft", "-f", "-", stdin=sources.changes(self._bridge, present, wanted))
        except NetworkDriverError as error:
            message = (
                f"A pod with the capability NET_RAW can forge its address, and so evade NetworkPolicies ({error}). "
                "The kernel needs the option CONFIG_NF_TABLES_BRIDGE."
            )
            return [Degradation(DegradedCondition.NETWORK, "NoSourceCheck", message)]
        self._source_chains = wanted
        return []

    def _open_firewall(self, traffic: ClusterTraffic, *, force: bool) -> list[str]:
        """Open the firewall, unless it was open and no rule has changed.

        Rules of legacy iptables have no generation.
        """
        generation = read_generation()
        has_legacy = any(
            not backend.endswith("-nft") for version in traffic.versions for backend in iptables.backends(version)
        )
        if self._opened == (generation, traffic) and not (force or has_legacy):
            return []
        problems = open_firewall(traffic)
        self._opened = None if problems or generation is None else (generation, traffic)
        return problems

    def _table_plan(
        self, netlink: Any, config: NodeNetworkConfig, underlay: str, peers: Sequence[NodePeer] | None
    ) -> ruleset.TablePlan:
        names = self._other_links(link_names())
        closed = forwarding.enable_forwarding(Path(config.state_dir), _versions(config.pod_cidrs), names)
        # Frames that a bridge only switches may pass the forward hook too, so bridges are never closed.
        bridges = links.bridges(netlink, (name for name in names if not name.startswith("veth")))
        local = sorted(name for name, is_node in bridges.items() if is_node or DOCKER_BRIDGE.fullmatch(name))
        return ruleset.TablePlan(
            self._bridge,
            own=[ipaddress.ip_network(cidr) for cidr in config.pod_cidrs],
            cluster_cidrs=config.cluster_cidrs,
            service_cidrs=config.service_cidrs,
            routed=[ipaddress.ip_network(cidr) for cidr in self._routed_pods(peers or ())],
            masquerade=self._masquerade,
            private_address=config.node_ip if underlay == NODE_LINK else "",
            trusted_links=["lo", NODE_LINK, self._bridge, self.encrypted_link, *local],
            closed_links={version: sorted(set(found) - bridges.keys()) for version, found in closed.items()},
            is_unbridged=self._is_unbridged(),
            tunnel_peers=None if peers is None or self._mode != VXLAN else [peer.addresses[0] for peer in peers],
            tunnels=[self._tunnel, self.encrypted_link],
            trusted_sources=self._trusted_sources(config, underlay, peers),
            metadata_clients=self.access.metadata_clients,
        )

    def _trusted_sources(self, config: NodeNetworkConfig, underlay: str, peers: Sequence[NodePeer] | None) -> list[str]:
        """Return the machines that may route to pods without a tunnel."""
        sources = [*self.access.trusted_sources, *filter(spans_hosts, config.api_addresses)]
        if self._mode == VXLAN or underlay in {"", NODE_LINK}:
            return sources
        if peers is None:
            return [*sources, *config.cluster_cidrs]
        return [*sources, *(address for peer in peers for address in peer.addresses)]

    def host_ports(self, config: NodeNetworkConfig) -> list[Port]:
        """Return the ports of the host that the cluster needs."""
        gateways = [gateway(ipaddress.ip_network(cidr)).partition("/")[0] for cidr in config.pod_cidrs]
        own = [port._replace(address=address) for address in gateways for port in (*DNS_PORTS, PROBE_PORT)]
        return sorted({*own, *self.access.ports})

    def _other_links(self, names: Sequence[str]) -> list[str]:
        own = {"lo", NODE_LINK, self._bridge, self._tunnel, self.encrypted_link}
        return [
            name for name in names if name not in own and not (name.startswith(VETH_PREFIX) or self._is_pod_link(name))
        ]

    def _routed_pods(self, peers: Sequence[NodePeer]) -> list[str]:
        """Return the pod ranges of other nodes that are reached without the tunnel."""
        return [cidr for peer in peers for cidr in peer.pod_cidrs if self._mode != VXLAN]

    def _sync_table(self, plan: ruleset.TablePlan, host: HostRoutes, *, force: bool) -> list[Degradation]:
        wanted = ruleset.ruleset(plan, host, has_fib=self._has_fib)
        if wanted == self._applied and not force:
            return []
        try:
            with self.monitor.own_transaction(replaces_table=True):
                load_ruleset(wanted)
        except NetworkDriverError as error:
            self._applied = ""
            if self._has_fib and FIB in missing_parts():
                self._has_fib = False
                return self._sync_table(plan, host, force=force)
            effects = ["pods cannot reach addresses outside the cluster"] if plan.masquerade else []
            effects.append("neighbours with a route to pods can reach them")
            if plan.private_address:
                effects.append(f"neighbours with a route to {plan.private_address} can reach the API")
            if any(plan.closed_links.values()):
                effects.append("the host routes between its links")
            message = f"Without nftables rules, {' and '.join(effects)} ({error})."
            if not find_tool("nft"):
                message += f" Install the package nftables: {install_hint('nftables')}."
            return [Degradation(DegradedCondition.NETWORK, "NoNftablesRules", message)]
        self._applied = wanted
        return []

    def _traffic(self, config: NodeNetworkConfig, underlay: str, peers: Sequence[NodePeer]) -> ClusterTraffic:
        versions = _versions([*config.pod_cidrs, *([config.node_ip] if config.node_ip else [])])
        alone = ClusterTraffic(
            self._bridge,
            versions,
            machines=self.access.trusted_sources,
            unbridged_pods=config.pod_cidrs if self._is_unbridged() else (),
            host_ports=self.host_ports(config),
        )
        if underlay in {"", NODE_LINK}:
            return alone
        nodes = sorted({address for peer in peers for address in peer.addresses if spans_hosts(address)})
        servers = [address for address in config.api_addresses if spans_hosts(address) and address != config.node_ip]
        servers += alone.machines
        if self._mode == VXLAN:
            return replace(alone, tunnel=Tunnel(self._tunnel, VXLAN_PORT, underlay, nodes), machines=servers)
        return replace(alone, remote_pods=self._routed_pods(peers), machines=[*nodes, *servers])

    def find_damage(self) -> str:
        """Return what is wrong with the table, or ''."""
        with self._lock:
            if not self._applied:
                return ""
            watch = self.monitor.unbroken_watch()
            if watch is not None and watch == self._intact_during:
                return ""
            if self.monitor.is_tampered:
                return f"the nftables table of bridge {self._bridge} was changed or removed by another program"
            generation = read_generation()
            if generation is not None and generation == self._intact_in:
                return ""
            try:
                listing = run_tool("nft", "list", "table", "inet", ruleset.table_name(self._bridge))
            except NetworkDriverError:
                listing = ""
            if "host-unreachable" not in listing:
                return f"the masquerade rules of bridge {self._bridge} have been removed"
            self._intact_in = generation
            self._intact_during = watch
            return ""

    def remove(self, netlink: Any, state_dir: str) -> None:
        """Undo everything. Without `state_dir`, forwarding was never enabled. Raises NetworkDriverError."""
        with self._lock:
            if state_dir:
                users = forwarding.restore_forwarding(Path(state_dir), self._other_links(links.virtual_links(netlink)))
                if users:
                    log.info("forwarding_left_on", used_by=users)
            if find_tool("nft") and _has_tables():
                run_tool("nft", "-f", "-", stdin=ruleset.removal(self._bridge))
                with suppress(NetworkDriverError):  # the kernel may lack the family
                    run_tool("nft", "-f", "-", stdin=sources.removal(self._bridge))
            self._source_chains = None
            self._applied = ""
            self.degradations = ()
            close_firewall(self._bridge)


def _has_tables() -> bool:
    """Return whether there are nftables tables; a kernel without nf_tables has none."""
    try:
        return bool(run_tool("nft", "list", "tables"))
    except NetworkDriverError:
        return False


def _versions(addresses: Sequence[str]) -> list[int]:
    return sorted({6 if ":" in address else 4 for address in addresses})
