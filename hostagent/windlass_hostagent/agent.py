"""The host agent: registers its Node, renews its Lease, runs its pods and serves their logs."""

import asyncio
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from windlass import Clock, ConfigError, Obj, RuntimeDriverError
from windlass.aio import first
from windlass.apimachinery.quantity import int_value
from windlass.apis.resources import PODS
from windlass.client import Informer
from windlass.client.delegation import DelegatedAccess
from windlass.logs import get_logger
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.degradation import DegradationReporting
from windlass.plugin.interfaces.named_volumes import VolumeNaming
from windlass.plugin.interfaces.network import NetworkDriver
from windlass.plugin.interfaces.runtime import CpuWeighting, HostChecking, RuntimeDriver, RuntimeStatus
from windlass.plugin.interfaces.runtime_features import LayerKeeping
from windlass.plugin.interfaces.volume import NodeVolumeDriver, VolumeProvisioner
from windlass.serving.listener import bind
from windlass_hostagent.assembly import build_context
from windlass_hostagent.extensions import Extension
from windlass_hostagent.networking import Networking
from windlass_hostagent.node.cpu_weights import CpuWeights
from windlass_hostagent.node.devices import NodeDevices
from windlass_hostagent.node.fingerprint import read_node_info
from windlass_hostagent.node.lease import NodeLease, renew_while_starting
from windlass_hostagent.node.maintenance import NodeMaintenance, no_volumes
from windlass_hostagent.node.network import (
    PLUGIN_NOT_READY,
    address_problems,
)
from windlass_hostagent.node.peers import pod_cidrs, previous_pod_cidrs
from windlass_hostagent.node.registration import node_object, register_node
from windlass_hostagent.node.stale_conditions import withdraw_unprivileged_conditions
from windlass_hostagent.node.status import NodeHealth, NodeStatusReporter, static_status
from windlass_hostagent.node.volume_broker import run_volume_drivers
from windlass_hostagent.node_metrics import build_registry
from windlass_hostagent.pausing.pauses import resume_from_journal
from windlass_hostagent.pods.kept_files.keeper import LayerKeeper
from windlass_hostagent.pods.manager import PodManager
from windlass_hostagent.pods.status.stale import withdraw_stale_readiness
from windlass_hostagent.pods.steps.devices import why_unusable
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.steps.own_runtime import as_monitored, default_runtime, monitored
from windlass_hostagent.pods.volumes.manager import VolumeManager, VolumeNode
from windlass_hostagent.pods.watching.watchers import RuntimeNode
from windlass_hostagent.presence.keeper import PresenceKeeper
from windlass_hostagent.provisioning.docker_volumes import DockerVolumes
from windlass_hostagent.provisioning.hollow import HollowProvisioner
from windlass_hostagent.provisioning.provisioner import Provisioner, node_labels, provisioners_of
from windlass_hostagent.provisioning.users import PodUsers
from windlass_hostagent.server.access import Access
from windlass_hostagent.server.app import build_app
from windlass_hostagent.server.https import make_config, serve
from windlass_hostagent.server.rotation import Rotation
from windlass_hostagent.settings import NodeSettings
from windlass_hostagent.shutdown.triggers import halt_when_needed
from windlass_hostagent.static.directory import StaticPodDirectory
from windlass_hostagent.static.mirror import MirrorKeeper
from windlass_hostagent.workers.node import AgentNode
from windlass_hostagent.workers.runner import WorkerRunner
from windlass_hostlib.node_claims import own_claim
from windlass_hostlib.presence import PresenceProviding
from windlass_hostlib.volume_users import UserPausing

__all__ = ["HostAgent", "NodeSettings"]

RUNTIME_TIMEOUT_SECONDS = 15.0
"""Generous, because a runtime that starts hundreds of pods is slow, not down."""
START_RETRY_SECONDS = 2.0
SHUTTING_DOWN = "node is shutting down"
log = get_logger(__name__)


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
        self.registered: Obj | None = None
        """The Node as it was when the agent started."""
        self._client = client
        self._clock = clock
        self._runtime = monitored(runtime, clock)
        self._router = as_monitored(self._runtime)
        self.context = build_context(
            settings, client=client, runtime=self._runtime, runtime_name=runtime_name, network=network, clock=clock
        )
        self._provisioners = self._build_provisioners(runtime_name)
        self.context.volumes = self._volume_manager(settings.volumes) if settings.volumes else None
        self._docker_volumes = self._connect_docker_volumes()
        self._networking = Networking(self.context, settings)
        extensions: list[Extension[Any]] = [*self.context.devices.brokers.extensions, *settings.workers]
        self._reporting = [extension.guarded(DegradationReporting) for extension in extensions]
        self.pods = PodManager(self.context)
        self.maintenance = self._build_maintenance()
        self._connect_watchers()
        self._registry = build_registry(self.context, self.pods, self.maintenance)

    def _connect_docker_volumes(self) -> DockerVolumes | None:
        """Let claims appear as the runtime's named volumes, if it has those."""
        volumes = self.context.volumes
        if volumes is None or not isinstance(self._runtime, VolumeNaming):
            return None
        docker_volumes = DockerVolumes(self.context, self._runtime, volumes.uses.staging_of)
        volumes.prepare_claim = docker_volumes.attach
        return docker_volumes

    def _build_maintenance(self) -> NodeMaintenance:
        maintenance = NodeMaintenance(
            self.context,
            self.settings.maintenance,
            pods=self.pods.pods,
            fail=self.pods.fail,
            volumes=self.context.volumes.usage if self.context.volumes else no_volumes,
            workers=self.settings.workers,
        )
        maintenance.status_of = self.pods.status
        return maintenance

    def _connect_watchers(self) -> None:
        """Let the node workers that watch containers read their logs and usage."""
        usage = self.maintenance.stats.containers
        node = RuntimeNode(self._runtime, self._clock, usage, is_simulated=self.is_simulated)
        self.context.watchers.add(self.settings.workers, node)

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
            imported_images=self.context.imported_images,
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
            group.create_task(self.context.recorder.run(), name="events")
            group.create_task(lease.run(), name="lease")
            group.create_task(reporter.run(started), name="node-status")
            if listener is not None and self.settings.tls is not None:
                group.create_task(serve(make_config(self._build_app(), self.settings.tls), listener), name="server")
            await self._networking.start_host_access(group, informer, listener.getsockname()[1] if listener else 0)
            node = self.registered = await self._networking.join(group, node, reporter)
            self._networking.start_proxy(group, node, informer, lease)
            self._networking.start_policies(group, informer)
            self._networking.start_egress_limit(group, node, informer, listener.getsockname()[1] if listener else 0)
            await self._networking.start_dns(group, node)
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
            if self.context.imported_images is not None and self.context.image_providers.serves_imports:
                group.create_task(self.context.imported_images.run(), name="imported-images")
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
            keeper = PresenceKeeper(
                context, self._runtime, pods, context.services, self._networking.follow_namespaces(group)
            )
            context.presence = keeper
            group.create_task(keeper.run(), name="docker-presence")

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
        if self.context.network is not None:
            problem = self.context.node_network.problem if self.context.node_network else "the Node has no podCIDR yet"
            problems += [f"container runtime network not ready: {problem}"] if problem else []
        drivers = self._runtime, self.context.network, self.settings.proxy, self.settings.policies
        others = *self.settings.volumes.values(), self.context.devices, self.context.listeners
        degraded = await self.context.degraded.collect((*drivers, *others, *self._reporting))
        forecasts = await self.maintenance.forecasts()
        return NodeHealth(self.maintenance.pressure(), problems, degraded, forecasts, self.maintenance.explanations())
