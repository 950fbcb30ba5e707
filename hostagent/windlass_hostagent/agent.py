"""The host agent: registers its Node, renews its Lease, runs its pods and serves their logs."""

import asyncio
from collections.abc import Callable, Container, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from prometheus_client import CollectorRegistry, Gauge

from windlass import Clock, ConfigError, Obj, RuntimeDriverError
from windlass.aio import first, wait_event
from windlass.apimachinery.quantity import int_value
from windlass.apis.resources import ENDPOINTSLICES, NAMESPACES, NETWORKPOLICIES, NODES, PODS, SERVICES
from windlass.client import EventRecorder, Informer
from windlass.client.delegation import DelegatedAccess
from windlass.logs import get_logger
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.degradation import Degradation, DegradationReporting
from windlass.plugin.interfaces.devices import DeviceDriver
from windlass.plugin.interfaces.dns import DnsDriver, NodeDnsConfig
from windlass.plugin.interfaces.lifecycle import ContainerListener
from windlass.plugin.interfaces.named_volumes import VolumeNaming
from windlass.plugin.interfaces.network import NetworkDriver, NodeNetworkConfig, PeerRouting
from windlass.plugin.interfaces.policy import PolicyDriver
from windlass.plugin.interfaces.proxy import NodeProxyConfig, ProxyDriver
from windlass.plugin.interfaces.pulls import ImageProvider
from windlass.plugin.interfaces.runtime import CpuWeighting, HostChecking, RuntimeDriver, RuntimeStatus
from windlass.plugin.interfaces.runtime_features import LayerKeeping
from windlass.plugin.interfaces.volume import NodeVolumeDriver, VolumeProvisioner
from windlass.plugin.node_workers import NodeWorker
from windlass.serving.listener import bind
from windlass.serving.process_metrics import ProcessMetrics
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.devices.manager import DeviceManager
from windlass_hostagent.dns_server.driver import STATE_DIR, BuiltinDns, stop_standby
from windlass_hostagent.dns_server.view import InformerView
from windlass_hostagent.extensions import Extension
from windlass_hostagent.fetch import ObjectFetcher
from windlass_hostagent.node.cpu_weights import CpuWeights
from windlass_hostagent.node.devices import NodeDevices
from windlass_hostagent.node.dns import START_SECONDS, NodeDns
from windlass_hostagent.node.fingerprint import read_capacity, read_node_info
from windlass_hostagent.node.host_access import AccessSources, HostAccessKeeper
from windlass_hostagent.node.ipv6_addresses import publish_ipv6_addresses, source_addresses
from windlass_hostagent.node.lease import DURATION_SECONDS, NodeLease, renew_while_starting
from windlass_hostagent.node.maintenance import MaintenanceSettings, NodeMaintenance, no_volumes
from windlass_hostagent.node.network import (
    PLUGIN_NOT_READY,
    NodeNetwork,
    address_problems,
    api_addresses,
)
from windlass_hostagent.node.peers import NodePeers, pod_cidrs, previous_pod_cidrs, remember_pod_cidrs
from windlass_hostagent.node.registration import node_object, register_node
from windlass_hostagent.node.reserved import allocatable
from windlass_hostagent.node.stale_conditions import withdraw_unprivileged_conditions
from windlass_hostagent.node.status import NodeHealth, NodeStatusReporter, static_status
from windlass_hostagent.node.volume_broker import run_volume_drivers
from windlass_hostagent.pausing.pauses import resume_from_journal
from windlass_hostagent.pods.config.dns import ClusterDns
from windlass_hostagent.pods.context import AgentContext, NodeCapacity
from windlass_hostagent.pods.imported_images import ImportedImages, ImportParts
from windlass_hostagent.pods.kept_files.keeper import LayerKeeper
from windlass_hostagent.pods.listeners import ContainerListeners
from windlass_hostagent.pods.manager import PodManager
from windlass_hostagent.pods.options import PodOptions
from windlass_hostagent.pods.providers import ImageProviders
from windlass_hostagent.pods.pull_records import PullRecords
from windlass_hostagent.pods.status.stale import withdraw_stale_readiness
from windlass_hostagent.pods.steps.devices import why_unusable
from windlass_hostagent.pods.steps.images import ImagePuller
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.steps.own_runtime import as_monitored, default_runtime, monitored
from windlass_hostagent.pods.volumes.manager import VolumeManager, VolumeNode
from windlass_hostagent.pods.watching.watchers import RuntimeNode
from windlass_hostagent.policies.confined_clients import ConfinedClients
from windlass_hostagent.policies.dns import DnsRules
from windlass_hostagent.policies.enforcer import PolicyEnforcer, PolicySources
from windlass_hostagent.policies.limit import EgressLimiter, LimitSources, LimitTable
from windlass_hostagent.policies.limit_rules import LimitPlan, node_places
from windlass_hostagent.presence.keeper import PresenceKeeper
from windlass_hostagent.provisioning.docker_volumes import DockerVolumes
from windlass_hostagent.provisioning.hollow import HollowProvisioner
from windlass_hostagent.provisioning.provisioner import Provisioner, node_labels, provisioners_of
from windlass_hostagent.provisioning.users import PodUsers
from windlass_hostagent.server.access import Access
from windlass_hostagent.server.app import build_app
from windlass_hostagent.server.https import make_config, serve
from windlass_hostagent.server.rotation import Rotation
from windlass_hostagent.services.balancing import start_balancing
from windlass_hostagent.services.firewall_record import FirewallRecord
from windlass_hostagent.services.protected_addresses import ProtectedAddresses
from windlass_hostagent.services.proxier import ServiceProxier
from windlass_hostagent.shutdown.triggers import halt_when_needed
from windlass_hostagent.static.directory import StaticPodDirectory
from windlass_hostagent.static.mirror import MirrorKeeper
from windlass_hostagent.stats.exposition import KubeletMetrics, VolumeCounts
from windlass_hostagent.workers.node import AgentNode
from windlass_hostagent.workers.runner import WorkerRunner
from windlass_hostlib.following import NodeAccess, NodeFollowing
from windlass_hostlib.host_access import AccessControlling, HostListening
from windlass_hostlib.node_claims import own_claim
from windlass_hostlib.presence import PresenceProviding
from windlass_hostlib.reachability.monitor import ReachabilityMonitor
from windlass_hostlib.reachability.verdicts import write_verdicts
from windlass_hostlib.volume_users import UserPausing

RUNTIME_TIMEOUT_SECONDS = 15.0
"""Generous, because a runtime that starts hundreds of pods is slow, not down."""
START_RETRY_SECONDS = 2.0
SHUTTING_DOWN = "node is shutting down"
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class NodeSettings:
    """The settings and optional drivers of one node.

    `tls` is (certificate, key, client CA); with None the agent runs no HTTPS server, as in a simulation.
    `proxy` forwards Services, and `policies` enforces NetworkPolicies. Each is None without the permissions or tools
    for it. `dns` serves the cluster's DNS, if there is a pod network.
    `probe_nodes` keeps Service traffic away from unreachable nodes.
    `capacity` is what the Node reports; with None it is measured.
    """

    node_name: str
    node_ip: str
    data_dir: Path
    port: int = 10250
    port_fallback: bool = False
    listen: str = ""
    pod_cidr: str = ""
    cluster_cidrs: Sequence[str] = ()
    service_cidrs: Sequence[str] = ()
    labels: dict[str, str] = field(default_factory=dict)
    max_pods: int = 110
    tls: tuple[Path, Path, Path] | None = None
    dns: Extension[DnsDriver] | None = None
    devices: Sequence[Extension[DeviceDriver]] = ()
    listeners: Sequence[Extension[ContainerListener]] = ()
    image_providers: Sequence[Extension[ImageProvider]] = ()
    workers: Sequence[Extension[NodeWorker]] = ()
    proxy: ProxyDriver | None = None
    policies: PolicyDriver | None = None
    maintenance: MaintenanceSettings = field(default_factory=MaintenanceSettings)
    pod_options: PodOptions = field(default_factory=PodOptions)
    volumes: Mapping[str, NodeVolumeDriver] = field(default_factory=dict)
    capacity: NodeCapacity | None = None
    lease_seconds: int = DURATION_SECONDS
    degraded: Sequence[Degradation] = ()
    probe_nodes: bool = False
    rotation_helper: str = ""
    daemon_logs: Path | None = None
    shown_flags: Mapping[str, object] = field(default_factory=dict)


class HostAgent:
    """One node. `client` authenticates as `system:node:NAME`."""

    is_simulated = False

    def __init__(
        self,
        settings: NodeSettings,
        *,
        client: Any,
        runtime: RuntimeDriver,
        runtime_name: str,
        network: NetworkDriver | None,
        clock: Clock,
    ) -> None:
        self.settings = settings
        self._client = client
        runtime = monitored(runtime, clock)
        self._runtime = runtime
        self._router = as_monitored(runtime)
        self._network = network
        self._clock = clock
        self._namespaces: Informer | None = None
        self.registered: Obj | None = None
        """The Node as it was when the agent started."""
        self._registry = CollectorRegistry()
        self._registry.register(ProcessMetrics())  # the metrics of DNS, the API client and plugins
        self._recorder = EventRecorder(client, "kubelet", clock, host=settings.node_name)
        capacity = settings.capacity or read_capacity(settings.data_dir, settings.max_pods)
        records = PullRecords(default_runtime(runtime), settings.data_dir)
        providers = ImageProviders(settings.image_providers)
        import_parts = ImportParts(runtime, default_runtime(runtime), providers, client, clock)
        self._imported_images = ImportedImages(import_parts, settings.data_dir)
        self.context = AgentContext(
            node_name=settings.node_name,
            host_ips=(settings.node_ip,),
            client=client,
            runtime=runtime,
            runtime_name=runtime_name,
            network=network,
            recorder=self._recorder,
            clock=clock,
            capacity=capacity,
            images=ImagePuller(runtime, clock, records),
            image_providers=providers,
            imported_images=self._imported_images,
            fetch=ObjectFetcher(client, clock),
            allocatable=allocatable(capacity, settings.maintenance.reserved, settings.maintenance.eviction.hard),
            data_dir=settings.data_dir,
            options=settings.pod_options,
            degraded=Degradations(settings.degraded),
            devices=DeviceManager(settings.devices, settings.data_dir),
            listeners=ContainerListeners(settings.listeners, clock),
            services=Informer(client, SERVICES, clock=clock) if runtime_name != SIMULATED else None,
            endpoint_slices=Informer(client, ENDPOINTSLICES, clock=clock)
            if (settings.dns and network) or settings.proxy or settings.policies
            else None,
        )
        self._provisioners = self._build_provisioners(runtime_name)
        self._docker_volumes: DockerVolumes | None = None
        if settings.volumes:
            self.context.volumes = self._volume_manager(settings.volumes)
            if isinstance(runtime, VolumeNaming):
                self._docker_volumes = DockerVolumes(self.context, runtime, self.context.volumes.uses.staging_of)
                self.context.volumes.prepare_claim = self._docker_volumes.attach
        self._protected_ips: Container[str] = ()
        self._nodes: Informer | None = None
        self._node_addresses: Sequence[str] = ()
        self._dns_addresses: Sequence[str] = ()
        self._confined = ConfinedClients(None if runtime_name == SIMULATED else settings.data_dir / STATE_DIR)
        self._proxier: ServiceProxier | None = None
        extensions: list[Extension[Any]] = [*self.context.devices.brokers.extensions, *settings.workers]
        self._reporting = [extension.guarded(DegradationReporting) for extension in extensions]
        self.pods = PodManager(self.context)
        usage = self.context.volumes.usage if self.context.volumes else no_volumes
        self.maintenance = NodeMaintenance(
            self.context,
            settings.maintenance,
            pods=self.pods.pods,
            fail=self.pods.fail,
            volumes=usage,
            workers=settings.workers,
        )
        self.maintenance.status_of = self.pods.status
        node = RuntimeNode(runtime, clock, self.maintenance.stats.containers, is_simulated=self.is_simulated)
        self.context.watchers.add(settings.workers, node)
        self._registry.register(KubeletMetrics(settings.node_name, self.pods.pods, self.maintenance.stats.volume_usage))
        if self.context.volumes is not None:
            self._registry.register(VolumeCounts(self.context.volumes.all_volumes))
        workers = Gauge("windlass_hostagent_pods", "Pods with a worker on this node", registry=self._registry)
        workers.set_function(lambda: len(self.pods.pods()))
        queued = Gauge("windlass_hostagent_queued_pods", "Pods that wait for a start slot", registry=self._registry)
        queued.set_function(lambda: self.context.starts.waiting)
        probed = Gauge("windlass_hostagent_probed_containers", "Containers with probes", registry=self._registry)
        probed.set_function(lambda: self.pods.probes.statistics()["containers"])

    def _build_provisioners(self, runtime_name: str) -> Mapping[str, VolumeProvisioner]:
        """Return this node's provisioners; none if the agent cannot mount their volumes."""
        if runtime_name == SIMULATED:
            return provisioners_of([HollowProvisioner(int_value(self.context.capacity.ephemeral_storage))])
        return provisioners_of(self.settings.volumes.values()) if mounts.can_mount() else {}

    def _build_provisioner_loop(self) -> Provisioner:
        if self.context.volumes is None:
            return Provisioner(self.context, self._provisioners)
        uses = self.context.volumes.uses
        provisioner = Provisioner(self.context, self._provisioners, uses.staging_of, self._docker_volumes)
        uses.on_use = provisioner.note_use
        return provisioner

    def _connect_volume_users(self, pods: Informer) -> None:
        """Let provisioners pause the pods of the volumes that they copy."""
        volumes = self.context.volumes
        for driver in self._provisioners.values():
            if volumes is not None and isinstance(driver, UserPausing):
                node = AgentNode(self.context, pods, self.pods.pods, ())
                driver.set_users(PodUsers(node, volumes.uses, self.pods.adopted))

    def _build_app(self) -> Any:
        access = Access(self.settings.node_name, DelegatedAccess(self._client, self._clock))
        helper = self.settings.rotation_helper
        volumes = self.context.volumes
        renew_tokens = volumes.renew_tokens if volumes else lambda: None
        rotation = Rotation(helper, renew_tokens) if helper else None
        stats = self.maintenance.stats
        data_dir = self.context.data_dir
        return build_app(
            self._runtime,
            self.pods,
            self._clock,
            self._registry,
            stats,
            data_dir,
            access=access,
            rotation=rotation,
            daemon_logs=self.settings.daemon_logs,
            workers=self.settings.workers,
            flags=self.settings.shown_flags,
            imported_images=self._imported_images,
        )

    def _volume_manager(self, drivers: Mapping[str, NodeVolumeDriver]) -> VolumeManager:
        context = self.context
        node = VolumeNode(
            data_dir=context.data_dir,
            host_ips=context.host_ips,
            allocatable=context.allocatable,
            memory_bytes=context.capacity.memory_bytes,
            record_event=context.event,
            current=lambda: context.node,
        )
        return VolumeManager(node, drivers, self._client, self._clock)

    async def run(self, on_runtime: Callable[[], None] | None = None) -> None:
        """Run until cancelled, and leave all containers running.

        `on_runtime` is called in a thread once the runtime responds, before anything is created on the host.
        """
        parts = [] if self._router is None else [self._router.run()]
        if self.settings.tls is not None and self.context.runtime_name != SIMULATED:
            at_shutdown = not self.settings.maintenance.shutdown.grace_seconds
            parts.append(halt_when_needed(self.context, self.pods, self.settings.volumes, at_shutdown=at_shutdown))
        await (first(*parts, self._run(on_runtime)) if parts else self._run(on_runtime))

    async def _run(self, on_runtime: Callable[[], None] | None) -> None:
        resume_from_journal(self.settings.data_dir)
        host = self.settings.listen or self.settings.node_ip
        listener = bind(host, self.settings.port, fallback=self.settings.port_fallback) if self.settings.tls else None
        port = listener.getsockname()[1] if listener else self.settings.port
        try:
            version = await self._start_runtime()
            if on_runtime is not None:
                await asyncio.to_thread(on_runtime)
            self.context.devices.inventory.check_preview = partial(why_unusable, self.context)
            await self.context.devices.discover()
            self.context.count_devices()
            info = read_node_info(f"{self.context.runtime_name}://{version.version}")
            static = static_status(self.context, port, info)
            labels = {**self.settings.labels, **node_labels(self._provisioners)}
            cidrs = (
                [self.settings.pod_cidr]
                if self.settings.pod_cidr
                else previous_pod_cidrs(self.settings.data_dir, self.settings.cluster_cidrs)
            )
            wanted = node_object(self.settings.node_name, cidrs, static, labels)
            claim = own_claim(self.settings.data_dir)
            node = self.registered = self.context.node = await register_node(self._client, wanted, self._clock, claim)
            log.info("node_registered", node=self.settings.node_name, pod_cidr=pod_cidrs(node))
            if (node.get("status") or {}).get("conditions"):  # an earlier agent has reported
                await renew_while_starting(self._client, self.settings.node_name, self._clock)
                await withdraw_unprivileged_conditions(self._client, node)
                await withdraw_stale_readiness(self.context)  # before the Lease is held, which ends `windlass up`
            await self._run_parts(node, static, listener)
        finally:
            if listener is not None:
                listener.close()
            self.context.listeners.close()
            await self._runtime.close()

    async def _start_runtime(self) -> RuntimeStatus:
        """Start the runtime, and retry until it responds."""
        while True:
            try:
                await self._runtime.start()
                if isinstance(self._runtime, HostChecking):
                    problem = await self._runtime.check_host()
                    if problem:
                        raise ConfigError(problem)
                await self.context.features.refresh(self._runtime)
                return await self._runtime.status()
            except RuntimeDriverError as error:
                log.warning("runtime_not_started", runtime=self.context.runtime_name, error=str(error))
                await self._clock.sleep(START_RETRY_SECONDS)

    async def _run_parts(self, node: Obj, static: Obj, listener: Any) -> None:
        informer = Informer(
            self._client, PODS, field_selector=f"spec.nodeName={self.settings.node_name}", clock=self._clock
        )
        informer.on_event(self.pods.on_event)
        mirrors = MirrorKeeper(self._client, node, self._clock)
        self.pods.mirrors = mirrors
        lease = NodeLease(self._client, node, self._clock, self.settings.lease_seconds)
        reporter = NodeStatusReporter(self.context, static, self._measure)
        if self._router is not None:
            self._router.on_change(reporter.poke)
        started = asyncio.Event()
        async with asyncio.TaskGroup() as group:
            group.create_task(self._recorder.run(), name="events")
            group.create_task(lease.run(), name="lease")
            group.create_task(reporter.run(started), name="node-status")
            if listener is not None and self.settings.tls is not None:
                group.create_task(serve(make_config(self._build_app(), self.settings.tls), listener), name="server")
            await self._start_host_access(group, informer, listener.getsockname()[1] if listener else 0)
            node = self.registered = await self._join_network(group, node, reporter)
            self._start_proxy(group, node, informer, lease)
            self._start_policies(group, informer)
            self._start_egress_limit(group, node, informer, listener.getsockname()[1] if listener else 0)
            await self._start_dns(group, node)
            self.maintenance.start(group)
            self._start_cpu_weights(group, informer)
            self._start_presence(group, informer)
            self._start_layer_keeper(group)
            if self.settings.maintenance.static_pods is not None:
                await self._start_static_pods(group, self.settings.maintenance.static_pods)
            group.create_task(mirrors.run(), name="mirrors")
            started.set()
            if self.settings.maintenance.shutdown.grace_seconds > 0:
                self._watch_shutdown(group, reporter)
            group.create_task(self.context.images.run(), name="images")
            if self.context.image_providers.serves_imports:
                group.create_task(self._imported_images.run(), name="imported-images")
            # Together with the volume broker: they share the plugin watcher, which rejects a type that none serves.
            NodeDevices(self.context, self.pods.pods, reporter.poke, self.pods.poke).start(group)
            if self.context.volumes is not None:
                group.create_task(self.context.volumes.run(), name="volumes")
                self.context.volumes.exclusive.fail_pod = self.pods.fail
                self.context.volumes.fail_pod = self.pods.fail
                self.context.volumes.unsent.fail_pod = self.pods.fail
                group.create_task(self.context.volumes.exclusive.run(), name="volume-grants")
                switching = self.context.volumes.switch_spares(self.context.runtime, self.pods.status)
                group.create_task(switching, name="spares")
                drivers = self.settings.volumes.values()
                group.create_task(run_volume_drivers(self.context, node, drivers), name="volume-drivers")
            if self._provisioners:
                self._connect_volume_users(informer)
                group.create_task(self._build_provisioner_loop().run(), name="provisioner")
            if self.context.services is not None:
                group.create_task(self.context.services.run(), name="services")
            for worker in self.settings.workers:
                runner = WorkerRunner(worker, self.context, informer, self.pods, self.settings.maintenance.eviction)
                group.create_task(runner.run(), name=worker.name)
            group.create_task(informer.run(), name="pods")
            group.create_task(self.pods.run(informer.wait_synced), name="workers")

    def _start_cpu_weights(self, group: asyncio.TaskGroup, pods: Informer) -> None:
        if isinstance(self._runtime, CpuWeighting):
            weights = CpuWeights(self.context, self._runtime, self.pods.pods)
            pods.on_event(weights.on_event)
            group.create_task(weights.run(self.pods.adopted), name="cpu-weights")

    def _start_layer_keeper(self, group: asyncio.TaskGroup) -> None:
        runtime = default_runtime(self.context.runtime)
        if isinstance(runtime, LayerKeeping):
            keeper = LayerKeeper(self.context, runtime, self.pods.pods)
            self.context.layers = keeper
            group.create_task(keeper.run(self.pods.adopted), name="kept-layers")

    def _start_presence(self, group: asyncio.TaskGroup, pods: Informer) -> None:
        context = self.context
        if isinstance(self._runtime, PresenceProviding) and context.services is not None:
            keeper = PresenceKeeper(context, self._runtime, pods, context.services, self._follow_namespaces(group))
            context.presence = keeper
            group.create_task(keeper.run(), name="docker-presence")

    def _follow_namespaces(self, group: asyncio.TaskGroup) -> Informer:
        if self._namespaces is None:
            self._namespaces = Informer(self.context.client, NAMESPACES, clock=self._clock)
            group.create_task(self._namespaces.run(), name="namespaces")
        return self._namespaces

    def _watch_shutdown(self, group: asyncio.TaskGroup, reporter: NodeStatusReporter) -> None:
        """Delay the machine's shutdown until the pods have terminated."""
        from windlass_hostagent.shutdown.guard import ShutdownGuard  # noqa: PLC0415 - D-Bus only where it is wanted

        guard = ShutdownGuard(
            self.settings.maintenance.shutdown,
            self._clock,
            pods=self.pods.pods,
            terminate=self.pods.terminate,
            report=reporter.report,
            degraded=self.context.degraded,
        )
        self.pods.closed = lambda: guard.shutting_down
        group.create_task(guard.run(), name="shutdown")

    async def _start_static_pods(self, group: asyncio.TaskGroup, directory: Path) -> None:
        """Read the static pods before anything counts as an orphan, then watch their directory."""
        static = StaticPodDirectory(
            directory,
            self.settings.node_name,
            self._clock,
            on_add=self.pods.add_static,
            on_remove=self.pods.remove_static,
        )
        await static.check()
        group.create_task(static.run(), name="static-pods")

    async def _start_host_access(self, group: asyncio.TaskGroup, pods: Informer, port: int) -> None:
        """Keep the network driver informed of what pods may reach outside the pod network, and who may reach them."""
        context = self.context
        if not isinstance(self._network, AccessControlling) or context.endpoint_slices is None:
            return
        keeper = context.host_access = HostAccessKeeper(
            self._network,
            AccessSources(pods, context.endpoint_slices, self._follow_namespaces(group)),
            clock=self._clock,
            degraded=context.degraded,
            directory=self.settings.data_dir / "network",
            host_ips=context.host_ips,
            agent_port=port,
        )
        if isinstance(self.settings.proxy, HostListening):
            self.settings.proxy.follow_ports(keeper.note_proxy_ports)
        await keeper.restore()
        group.create_task(keeper.run(), name="host-access")

    async def _join_network(self, group: asyncio.TaskGroup, node: Obj, reporter: NodeStatusReporter) -> Obj:
        """Wait for the Node's pod CIDR, set up the pod network and the routes to other nodes, and return the Node."""
        network = self._network
        if network is None:
            return node
        informer = self._nodes = Informer(self._client, NODES, clock=self._clock)
        if self.context.endpoint_slices is not None:
            self._protected_ips = ProtectedAddresses(informer, self.context.endpoint_slices)
        peers = NodePeers(informer, self.settings.node_name, self._clock)
        informer.on_event(self._on_node)
        group.create_task(informer.run(), name="nodes")
        if not pod_cidrs(node):
            node = await peers.own_node()
        config = NodeNetworkConfig(
            node_name=self.settings.node_name,
            node_ip=self.settings.node_ip,
            pod_cidrs=pod_cidrs(node),
            cluster_cidrs=self.settings.cluster_cidrs,
            service_cidrs=self.settings.service_cidrs,
            state_dir=str(self.settings.data_dir / "network"),
            api_addresses=api_addresses(self._client),
        )
        node_network = self.context.node_network = NodeNetwork(network, config, self._clock, reporter.poke)
        if isinstance(network, NodeFollowing):
            await informer.wait_synced()
            network.use_api(NodeAccess(informer, self._client, self._clock))
            group.create_task(network.follow_nodes(), name="network-nodes")
        await node_network.set_up()
        self._node_addresses = node_network.node_addresses
        self._dns_addresses = node_network.dns_addresses if self.settings.dns else ()
        group.create_task(node_network.maintain(), name="network")
        remember_pod_cidrs(self.settings.data_dir, pod_cidrs(node))
        if isinstance(network, PeerRouting):
            group.create_task(peers.run(network), name="peers")
        if isinstance(self.settings.proxy, PeerRouting):
            proxy_peers = NodePeers(informer, self.settings.node_name, self._clock, source_addresses)
            group.create_task(proxy_peers.run(self.settings.proxy), name="proxy-peers")
            group.create_task(publish_ipv6_addresses(self.context, pod_cidrs(node)), name="ipv6-addresses")
        return node

    def _on_node(self, _event_type: str, _old: Obj | None, new: Obj | None) -> None:
        if new is not None and new["metadata"]["name"] == self.settings.node_name:
            self.context.note_node(new)
            if self._proxier is not None:
                self._proxier.note_node(new)

    def _start_proxy(self, group: asyncio.TaskGroup, node: Obj, pods: Informer, lease: NodeLease) -> None:
        """Start the EndpointSlice informer, and the proxy for Services and host ports."""
        context = self.context
        driver = self.settings.proxy
        if context.services is None or context.endpoint_slices is None:
            return
        group.create_task(context.endpoint_slices.run(), name="endpoint-slices")
        if driver is None:
            log.info("services_not_forwarded", node=self.settings.node_name)
            return
        config = NodeProxyConfig(
            node_name=self.settings.node_name,
            node_ips=context.host_ips,
            pod_cidrs=[*self.settings.cluster_cidrs, *pod_cidrs(node)],
            service_cidrs=self.settings.service_cidrs,
            source_addresses=self._node_addresses,
            foreign_ips=self._protected_ips,
        )
        informers = context.services, context.endpoint_slices, pods
        reachability = self._start_probing(group, context.endpoint_slices)
        proxier = self._proxier = ServiceProxier(
            driver,
            informers,
            lambda: config,
            recorder=self._recorder,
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
        directory = self.settings.data_dir
        name = self.settings.node_name
        if self._nodes is None or not self.settings.probe_nodes:
            write_verdicts(directory, {})
            return None
        monitor = ReachabilityMonitor(self._nodes, slices, self._clock, directory=directory, own_name=name)
        group.create_task(monitor.run(), name="reachability")
        return monitor

    def _start_policies(self, group: asyncio.TaskGroup, pods: Informer) -> None:
        """Enforce NetworkPolicies on this node's pods."""
        driver = self.settings.policies
        slices = self.context.endpoint_slices
        if driver is None or slices is None:
            log.info("policies_not_enforced", node=self.settings.node_name)
            return
        policies = Informer(self._client, NETWORKPOLICIES, clock=self._clock)
        group.create_task(policies.run(), name="network-policies")
        dns = None
        addresses = self._dns_addresses
        if addresses and self.context.services is not None:
            services = self.context.services
            namespaces = self._follow_namespaces(group)
            dns = DnsRules(driver, addresses, services, namespaces, self._recorder, confined=self._confined)
        enforcer = self.context.policies = PolicyEnforcer(
            driver, PolicySources(policies, slices, pods), self._clock, self.context.degraded, dns
        )
        group.create_task(enforcer.run(), name="policy-enforcer")

    def _start_egress_limit(self, group: asyncio.TaskGroup, node: Obj, pods: Informer, port: int) -> None:
        """Keep this node's pods inside the cluster if it has a limit on egress, as a drill does."""
        context = self.context
        if context.runtime_name == SIMULATED:
            return
        plan = LimitPlan(
            own_pods=pod_cidrs(node),
            all_pods=self.settings.cluster_cidrs,
            services=self.settings.service_cidrs,
            places=node_places(self._dns_addresses, context.host_ips, port),
        )
        sources = LimitSources(self._follow_namespaces(group), context.endpoint_slices, pods)
        context.egress = EgressLimiter(LimitTable(self.settings.data_dir), plan, sources, self._confined, self._clock)
        group.create_task(context.egress.run(context.degraded), name="egress-limit")

    async def _start_dns(self, group: asyncio.TaskGroup, node: Obj) -> None:
        """Start the DNS driver and wait for its first attempt.

        The wait is needed because containers keep the name servers that they start with.
        """
        context = self.context
        network = self._network
        driver = self.settings.dns and self.settings.dns.driver
        if network is not None and not (isinstance(driver, BuiltinDns) and driver.state_dir):
            await asyncio.to_thread(stop_standby, self.settings.data_dir / STATE_DIR)  # it would hold the port
        if self.settings.dns is None or network is None or context.services is None or context.endpoint_slices is None:
            return
        config = NodeDnsConfig(
            addresses=self._dns_addresses,
            domain=context.options.dns.domain,
            pod_cidrs=[*self.settings.cluster_cidrs, *pod_cidrs(node)],
            service_cidrs=self.settings.service_cidrs,
            resolv_conf=context.options.resolv_conf,
            forwards_all_ports=getattr(self.settings.proxy, "forwards_all_ports", False),
        )

        def use(servers: Sequence[str]) -> None:
            context.options = replace(context.options, dns=ClusterDns(servers, config.domain))

        dns = NodeDns(self.settings.dns, context.degraded, use)
        namespaces = self._follow_namespaces(group)
        view = InformerView(context.services, context.endpoint_slices, namespaces, context.attached)
        view.neighbours = context.neighbours
        view.confined = self._confined
        group.create_task(dns.run(config, view, self._clock), name="dns")
        await wait_event(dns.tried, self._clock, START_SECONDS)
        dns.report_if_silent()

    async def _measure(self) -> NodeHealth:
        """Collect the input of the Node's conditions. A runtime that hangs is reported after a timeout."""
        problems: list[str] = [SHUTTING_DOWN] if self.pods.closed() else []
        if self.settings.tls and not self.settings.listen:
            problems += address_problems(self.settings.node_ip)
        try:
            async with asyncio.timeout(RUNTIME_TIMEOUT_SECONDS):
                status = await self._runtime.status()
                await self.context.features.refresh(self._runtime)
            if not status.ready:
                part = "network" if status.message.startswith(PLUGIN_NOT_READY) else "is"
                problems.append(f"container runtime {part} not ready: {status.message}")
        except (RuntimeDriverError, TimeoutError) as error:
            problems.append(f"container runtime is down: {str(error) or 'no response'}")
        if self._network is not None:
            problem = self.context.node_network.problem if self.context.node_network else "the Node has no podCIDR yet"
            problems += [f"container runtime network not ready: {problem}"] if problem else []
        drivers = self._runtime, self._network, self.settings.proxy, self.settings.policies
        others = *self.settings.volumes.values(), self.context.devices, self.context.listeners
        degraded = await self.context.degraded.collect((*drivers, *others, *self._reporting))
        forecasts = await self.maintenance.forecasts()
        return NodeHealth(self.maintenance.pressure(), problems, degraded, forecasts, self.maintenance.explanations())
