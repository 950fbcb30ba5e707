"""Starts the parts of a node's network: the pod network, the Service proxy, policies, the egress limit and DNS."""

import asyncio
from collections.abc import Container, Sequence
from dataclasses import replace

from windlass import Obj
from windlass.aio import wait_event
from windlass.apis.resources import NAMESPACES, NETWORKPOLICIES, NODES
from windlass.client import Informer
from windlass.logs import get_logger
from windlass.plugin.interfaces.dns import NodeDnsConfig
from windlass.plugin.interfaces.network import NodeNetworkConfig, PeerRouting
from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass_hostagent.dns_server.driver import STATE_DIR, BuiltinDns, stop_standby
from windlass_hostagent.dns_server.view import InformerView
from windlass_hostagent.node.dns import START_SECONDS, NodeDns
from windlass_hostagent.node.host_access import AccessSources, HostAccessKeeper
from windlass_hostagent.node.ipv6_addresses import publish_ipv6_addresses, source_addresses
from windlass_hostagent.node.lease import NodeLease
from windlass_hostagent.node.network import (
    NodeNetwork,
    api_addresses,
)
from windlass_hostagent.node.peers import NodePeers, pod_cidrs, remember_pod_cidrs
from windlass_hostagent.node.status import NodeStatusReporter
from windlass_hostagent.pods.config.dns import ClusterDns
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.policies.confined_clients import ConfinedClients
from windlass_hostagent.policies.dns import DnsRules
from windlass_hostagent.policies.enforcer import PolicyEnforcer, PolicySources
from windlass_hostagent.policies.limit import EgressLimiter, LimitSources, LimitTable
from windlass_hostagent.policies.limit_rules import LimitPlan, node_places
from windlass_hostagent.services.balancing import start_balancing
from windlass_hostagent.services.firewall_record import FirewallRecord
from windlass_hostagent.services.protected_addresses import ProtectedAddresses
from windlass_hostagent.services.proxier import ServiceProxier
from windlass_hostagent.settings import NodeSettings
from windlass_hostlib.following import NodeAccess, NodeFollowing
from windlass_hostlib.host_access import AccessControlling, HostListening
from windlass_hostlib.reachability.monitor import ReachabilityMonitor
from windlass_hostlib.reachability.verdicts import write_verdicts

log = get_logger(__name__)


class Networking:
    """Keeps what these parts share. Call `join` before the parts that need its addresses: all but host access."""

    def __init__(self, context: AgentContext, settings: NodeSettings) -> None:
        self._context = context
        self._settings = settings
        self._network = context.network
        self._clock = context.clock
        self._namespaces: Informer | None = None
        self._nodes: Informer | None = None
        self._protected_ips: Container[str] = ()
        self._node_addresses: Sequence[str] = ()
        self._dns_addresses: Sequence[str] = ()
        self._confined = ConfinedClients(None if context.runtime_name == SIMULATED else settings.data_dir / STATE_DIR)
        self._proxier: ServiceProxier | None = None

    def follow_namespaces(self, group: asyncio.TaskGroup) -> Informer:
        """Return the informer of Namespaces, which the first call starts."""
        if self._namespaces is None:
            self._namespaces = Informer(self._context.client, NAMESPACES, clock=self._clock)
            group.create_task(self._namespaces.run(), name="namespaces")
        return self._namespaces

    async def start_host_access(self, group: asyncio.TaskGroup, pods: Informer, port: int) -> None:
        """Keep the network driver informed of what pods may reach outside the pod network, and who may reach them."""
        context = self._context
        if not isinstance(self._network, AccessControlling) or context.endpoint_slices is None:
            return
        keeper = context.host_access = HostAccessKeeper(
            self._network,
            AccessSources(pods, context.endpoint_slices, self.follow_namespaces(group)),
            clock=self._clock,
            degraded=context.degraded,
            directory=self._settings.data_dir / "network",
            host_ips=context.host_ips,
            agent_port=port,
        )
        if isinstance(self._settings.proxy, HostListening):
            self._settings.proxy.follow_ports(keeper.note_proxy_ports)
        await keeper.restore()
        group.create_task(keeper.run(), name="host-access")

    async def join(self, group: asyncio.TaskGroup, node: Obj, reporter: NodeStatusReporter) -> Obj:
        """Wait for the Node's pod CIDR, set up the pod network and the routes to other nodes, and return the Node."""
        network = self._network
        if network is None:
            return node
        informer = self._nodes = Informer(self._context.client, NODES, clock=self._clock)
        if self._context.endpoint_slices is not None:
            self._protected_ips = ProtectedAddresses(informer, self._context.endpoint_slices)
        peers = NodePeers(informer, self._settings.node_name, self._clock)
        informer.on_event(self._on_node)
        group.create_task(informer.run(), name="nodes")
        if not pod_cidrs(node):
            node = await peers.own_node()
        config = NodeNetworkConfig(
            node_name=self._settings.node_name,
            node_ip=self._settings.node_ip,
            pod_cidrs=pod_cidrs(node),
            cluster_cidrs=self._settings.cluster_cidrs,
            service_cidrs=self._settings.service_cidrs,
            state_dir=str(self._settings.data_dir / "network"),
            api_addresses=api_addresses(self._context.client),
        )
        node_network = self._context.node_network = NodeNetwork(network, config, self._clock, reporter.poke)
        if isinstance(network, NodeFollowing):
            await informer.wait_synced()
            network.use_api(NodeAccess(informer, self._context.client, self._clock))
            group.create_task(network.follow_nodes(), name="network-nodes")
        await node_network.set_up()
        self._node_addresses = node_network.node_addresses
        self._dns_addresses = node_network.dns_addresses if self._settings.dns else ()
        group.create_task(node_network.maintain(), name="network")
        remember_pod_cidrs(self._settings.data_dir, pod_cidrs(node))
        if isinstance(network, PeerRouting):
            group.create_task(peers.run(network), name="peers")
        if isinstance(self._settings.proxy, PeerRouting):
            proxy_peers = NodePeers(informer, self._settings.node_name, self._clock, source_addresses)
            group.create_task(proxy_peers.run(self._settings.proxy), name="proxy-peers")
            group.create_task(publish_ipv6_addresses(self._context, pod_cidrs(node)), name="ipv6-addresses")
        return node

    def _on_node(self, _event_type: str, _old: Obj | None, new: Obj | None) -> None:
        if new is not None and new["metadata"]["name"] == self._settings.node_name:
            self._context.note_node(new)
            if self._proxier is not None:
                self._proxier.note_node(new)

    def start_proxy(self, group: asyncio.TaskGroup, node: Obj, pods: Informer, lease: NodeLease) -> None:
        """Start the EndpointSlice informer, and the proxy for Services and host ports."""
        context = self._context
        driver = self._settings.proxy
        if context.services is None or context.endpoint_slices is None:
            return
        group.create_task(context.endpoint_slices.run(), name="endpoint-slices")
        if driver is None:
            log.info("services_not_forwarded", node=self._settings.node_name)
            return
        config = NodeProxyConfig(
            node_name=self._settings.node_name,
            node_ips=context.host_ips,
            pod_cidrs=[*self._settings.cluster_cidrs, *pod_cidrs(node)],
            service_cidrs=self._settings.service_cidrs,
            source_addresses=self._node_addresses,
            foreign_ips=self._protected_ips,
        )
        informers = context.services, context.endpoint_slices, pods
        reachability = self._start_probing(group, context.endpoint_slices)
        proxier = self._proxier = ServiceProxier(
            driver,
            informers,
            lambda: config,
            recorder=self._context.recorder,
            clock=self._clock,
            degraded=context.degraded,
            dns_addresses=self._dns_addresses,
            reachability=reachability,
        )
        proxier.note_node(context.node or node)
        group.create_task(proxier.run(), name="proxier")
        record = FirewallRecord(context, driver, config.pod_cidrs, self._nodes.list if self._nodes else list)
        group.create_task(record.run(), name="firewall-record")
        start_balancing(group, context, driver, proxier, lease, reachability=reachability)

    def _start_probing(self, group: asyncio.TaskGroup, slices: Informer) -> ReachabilityMonitor | None:
        """Start probing the other nodes, unless that is turned off or there is no pod network."""
        directory = self._settings.data_dir
        name = self._settings.node_name
        if self._nodes is None or not self._settings.probe_nodes:
            write_verdicts(directory, {})
            return None
        monitor = ReachabilityMonitor(self._nodes, slices, self._clock, directory=directory, own_name=name)
        group.create_task(monitor.run(), name="reachability")
        return monitor

    def start_policies(self, group: asyncio.TaskGroup, pods: Informer) -> None:
        """Enforce NetworkPolicies on this node's pods."""
        driver = self._settings.policies
        slices = self._context.endpoint_slices
        if driver is None or slices is None:
            log.info("policies_not_enforced", node=self._settings.node_name)
            return
        policies = Informer(self._context.client, NETWORKPOLICIES, clock=self._clock)
        group.create_task(policies.run(), name="network-policies")
        dns = None
        addresses = self._dns_addresses
        if addresses and self._context.services is not None:
            services = self._context.services
            namespaces = self.follow_namespaces(group)
            dns = DnsRules(driver, addresses, services, namespaces, self._context.recorder, confined=self._confined)
        enforcer = self._context.policies = PolicyEnforcer(
            driver, PolicySources(policies, slices, pods), self._clock, self._context.degraded, dns
        )
        group.create_task(enforcer.run(), name="policy-enforcer")

    def start_egress_limit(self, group: asyncio.TaskGroup, node: Obj, pods: Informer, port: int) -> None:
        """Keep this node's pods inside the cluster if it has a limit on egress, as a drill does."""
        context = self._context
        if context.runtime_name == SIMULATED:
            return
        plan = LimitPlan(
            own_pods=pod_cidrs(node),
            all_pods=self._settings.cluster_cidrs,
            services=self._settings.service_cidrs,
            places=node_places(self._dns_addresses, context.host_ips, port),
        )
        sources = LimitSources(self.follow_namespaces(group), context.endpoint_slices, pods)
        context.egress = EgressLimiter(LimitTable(self._settings.data_dir), plan, sources, self._confined, self._clock)
        group.create_task(context.egress.run(context.degraded), name="egress-limit")

    async def start_dns(self, group: asyncio.TaskGroup, node: Obj) -> None:
        """Start the DNS driver and wait for its first attempt.

        The wait is needed because containers keep the name servers that they start with.
        """
        context = self._context
        network = self._network
        driver = self._settings.dns and self._settings.dns.driver
        if network is not None and not (isinstance(driver, BuiltinDns) and driver.state_dir):
            await asyncio.to_thread(stop_standby, self._settings.data_dir / STATE_DIR)  # it would hold the port
        if self._settings.dns is None or network is None or context.services is None or context.endpoint_slices is None:
            return
        config = NodeDnsConfig(
            addresses=self._dns_addresses,
            domain=context.options.dns.domain,
            pod_cidrs=[*self._settings.cluster_cidrs, *pod_cidrs(node)],
            service_cidrs=self._settings.service_cidrs,
            resolv_conf=context.options.resolv_conf,
            forwards_all_ports=getattr(self._settings.proxy, "forwards_all_ports", False),
        )

        def use(servers: Sequence[str]) -> None:
            context.options = replace(context.options, dns=ClusterDns(servers, config.domain))

        dns = NodeDns(self._settings.dns, context.degraded, use)
        namespaces = self.follow_namespaces(group)
        view = InformerView(context.services, context.endpoint_slices, namespaces, context.attached)
        view.neighbours = context.neighbours
        view.confined = self._confined
        group.create_task(dns.run(config, view, self._clock), name="dns")
        await wait_event(dns.tried, self._clock, START_SECONDS)
        dns.report_if_silent()
