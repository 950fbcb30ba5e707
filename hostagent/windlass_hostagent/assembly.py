"""Builds the context that all parts of the agent share. Nothing is started."""

from typing import Any

from windlass import Clock
from windlass.apis.resources import ENDPOINTSLICES, SERVICES
from windlass.client import EventRecorder, Informer
from windlass.plugin.interfaces.network import NetworkDriver
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.devices.manager import DeviceManager
from windlass_hostagent.fetch import ObjectFetcher
from windlass_hostagent.node.fingerprint import read_capacity
from windlass_hostagent.node.reserved import allocatable
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.imported_images import ImportedImages, ImportParts
from windlass_hostagent.pods.listeners import ContainerListeners
from windlass_hostagent.pods.providers import ImageProviders
from windlass_hostagent.pods.pull_records import PullRecords
from windlass_hostagent.pods.steps.images import ImagePuller
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.steps.own_runtime import default_runtime
from windlass_hostagent.settings import NodeSettings


def build_context(
    settings: NodeSettings,
    *,
    client: Any,
    runtime: RuntimeDriver,
    runtime_name: str,
    network: NetworkDriver | None,
    clock: Clock,
) -> AgentContext:
    """Return a node's context. The agent adds its volumes and the parts of its network."""
    capacity = settings.capacity or read_capacity(settings.data_dir, settings.max_pods)
    records = PullRecords(default_runtime(runtime), settings.data_dir)
    providers = ImageProviders(settings.image_providers)
    import_parts = ImportParts(runtime, default_runtime(runtime), providers, client, clock)
    needs_endpoints = (settings.dns and network) or settings.proxy or settings.policies
    return AgentContext(
        node_name=settings.node_name,
        host_ips=(settings.node_ip,),
        client=client,
        runtime=runtime,
        runtime_name=runtime_name,
        network=network,
        recorder=EventRecorder(client, "kubelet", clock, host=settings.node_name),
        clock=clock,
        capacity=capacity,
        images=ImagePuller(runtime, clock, records),
        image_providers=providers,
        imported_images=ImportedImages(import_parts, settings.data_dir),
        fetch=ObjectFetcher(client, clock),
        allocatable=allocatable(capacity, settings.maintenance.reserved, settings.maintenance.eviction.hard),
        data_dir=settings.data_dir,
        options=settings.pod_options,
        degraded=Degradations(settings.degraded),
        devices=DeviceManager(settings.devices, settings.data_dir),
        listeners=ContainerListeners(settings.listeners, clock),
        services=Informer(client, SERVICES, clock=clock) if runtime_name != SIMULATED else None,
        endpoint_slices=Informer(client, ENDPOINTSLICES, clock=clock) if needs_endpoints else None,
    )
