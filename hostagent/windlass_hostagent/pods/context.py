"""The state that all parts of the agent share: the node, the drivers and the API client. `agent.py` creates it."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from windlass import Clock, Obj
from windlass.plugin.interfaces.network import NetworkDriver
from windlass.plugin.interfaces.runtime import ContainerStatus, Image, RegistryAuth, RuntimeDriver
from windlass_hostagent.attachment import HeldContainers
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.devices.manager import DeviceManager
from windlass_hostagent.pausing.pauses import Pauses
from windlass_hostagent.pods.config.service_env import ServiceEnvCache
from windlass_hostagent.pods.features import NodeFeatures
from windlass_hostagent.pods.imported_images import ImportedImages
from windlass_hostagent.pods.listeners import ContainerListeners
from windlass_hostagent.pods.log_files import PodLogFiles
from windlass_hostagent.pods.observation import NodeFacts
from windlass_hostagent.pods.options import PodOptions
from windlass_hostagent.pods.providers import ImageProviders
from windlass_hostagent.pods.pull_records import PullRecords
from windlass_hostagent.pods.resize_queue import ResizeQueue
from windlass_hostagent.pods.slots import Slots
from windlass_hostagent.pods.volumes.image_copies import ImageCopies
from windlass_hostagent.pods.watching.watchers import ContainerWatchers

if TYPE_CHECKING:
    from windlass.client import Client, EventRecorder, Informer
    from windlass_hostagent.pods.volumes.manager import VolumeManager
    from windlass_hostagent.policies.enforcer import PolicyEnforcer
    from windlass_hostagent.policies.limit import EgressLimiter


def is_newer(new: Obj, old: Obj) -> bool:
    """Return whether an object is at least as new as another with the same uid."""
    return int(new["metadata"].get("resourceVersion") or 0) >= int(old["metadata"].get("resourceVersion") or 0)


def object_reference(kind: str, obj: Mapping[str, Any]) -> Obj:
    """Return the involvedObject of an Event about a namespaced object of the core group."""
    fields = {key: obj["metadata"].get(key, "") for key in ("namespace", "name", "uid", "resourceVersion")}
    return {"apiVersion": "v1", "kind": kind, **fields}


def _list_of(spec: Obj, container: str) -> str:
    """Return the field of a pod's spec that has the container."""
    for name in ("initContainers", "ephemeralContainers"):
        for other in spec.get(name) or ():
            if other["name"] == container:
                return name
    return "containers"


class LayerSource(Protocol):
    """What a pod needs of `windlass_hostagent.pods.kept_files.keeper.LayerKeeper`."""

    async def before_start(self, pod: Obj, name: str, container_id: str, sandbox_id: str) -> None:
        """Give a created container its layer."""

    async def note(self, pod: Obj, containers: Sequence[ContainerStatus]) -> None:
        """Record what was observed of a pod."""

    async def until_awaited(self, pod: Obj) -> None:
        """Return when another pod waits for the layers of a terminating one."""


class ImageSource(Protocol):
    """What the agent needs of `windlass_hostagent.pods.steps.images.ImagePuller`."""

    records: PullRecords

    async def run(self) -> None:
        """Serve pulls until cancelled."""
        ...

    def for_runtime(self, name: str, runtime: RuntimeDriver) -> ImageSource:
        """Return the images of an extra runtime."""
        ...

    async def pull(self, image: str, auths: Sequence[RegistryAuth] = ()) -> float:
        """Pull an image and return the seconds it took. Raises RuntimeDriverError."""
        ...

    async def status(self, image: str) -> Image | None:
        """Describe a local image; None if there is none."""
        ...


class PresenceSyncing(Protocol):
    """What the pods need of `windlass_hostagent.presence.keeper.PresenceKeeper`."""

    async def before_start(self, pod: Obj) -> None:
        """Wait until a pod's created containers have their names and networks in Docker."""
        ...

    async def after_stop(self, uid: str) -> None:
        """Wait until a pod whose sandbox has stopped has left Docker's networks."""
        ...


class AddressAdmission(Protocol):
    """What a pod's steps need of `windlass_hostagent.node.host_access.HostAccessKeeper`."""

    async def admit(self, pod: Obj, addresses: Sequence[str]) -> None:
        """Return once the addresses have this pod's rights. Raises NetworkDriverError."""
        ...


class NetworkState(Protocol):
    """What the pods need of `windlass_hostagent.node.network.NodeNetwork`."""

    problem: str
    ready: asyncio.Event


@dataclass(frozen=True, slots=True)
class NodeCapacity:
    """The machine's resources, as quantities for the Node object. `memory_bytes` is for arithmetic.

    `devices` are units of extended resources. `huge_pages` has the resource name of each size, which is offered as 0.
    """

    cpu: str
    memory: str
    ephemeral_storage: str
    pods: str
    memory_bytes: int
    devices: Mapping[str, int] = field(default_factory=dict)
    huge_pages: Sequence[str] = ()

    def resources(self) -> dict[str, str]:
        """Return `status.capacity`."""
        return {
            "cpu": self.cpu,
            "memory": self.memory,
            "ephemeral-storage": self.ephemeral_storage,
            "pods": self.pods,
            **dict.fromkeys(self.huge_pages, "0"),
            **{name: str(count) for name, count in self.devices.items()},
        }


@dataclass(slots=True)
class AgentContext:
    """The shared parts. `fetch` reads an object by (kind, namespace, name), and returns None if it does not exist.

    `node` is the last known Node, or None before registration. `services` and `endpoint_slices` cover all namespaces.
    `policies` applies NetworkPolicies to new pods, and is None if they are not enforced.
    `egress` applies the cluster's limit on egress to them, and is None on a simulated node.
    `attached` has the namespace and the label keys of the pod that last had each address, for the cluster DNS.
    `neighbours` has the names and addresses of the Docker containers that the pod with each address reaches.
    `orphans` has a task for each pod that still stops although the API no longer has it, with that pod's namespace.
    """

    node_name: str
    host_ips: Sequence[str]
    client: Client
    runtime: RuntimeDriver
    runtime_name: str
    network: NetworkDriver | None
    recorder: EventRecorder
    clock: Clock
    capacity: NodeCapacity
    images: ImageSource
    fetch: Callable[[str, str, str], Any]
    on_sandbox: Callable[[str, str], None] = field(default=lambda _sandbox_id, _uid: None)
    confine: Callable[[Obj], Awaitable[None]] | None = None
    node: Obj | None = None
    on_static_status: Callable[[Obj], None] = field(default=lambda _pod: None)
    allocatable: Mapping[str, str] = field(default_factory=dict)
    data_dir: Path = Path("/var/lib/windlass")
    volumes: VolumeManager | None = None
    options: PodOptions = field(default_factory=PodOptions)
    services: Informer | None = None
    endpoint_slices: Informer | None = None
    policies: PolicyEnforcer | None = None
    egress: EgressLimiter | None = None
    node_network: NetworkState | None = None
    host_access: AddressAdmission | None = None
    degraded: Degradations = field(default_factory=Degradations)
    devices: DeviceManager = field(default_factory=DeviceManager)
    listeners: ContainerListeners = field(default_factory=ContainerListeners)
    watchers: ContainerWatchers = field(default_factory=ContainerWatchers)
    image_providers: ImageProviders = field(default_factory=ImageProviders)
    imported_images: ImportedImages | None = None
    features: NodeFeatures = field(default_factory=NodeFeatures)
    resizes: ResizeQueue = field(default_factory=ResizeQueue)
    attached: dict[str, tuple[str, list[str]]] = field(default_factory=dict)
    neighbours: dict[str, frozenset[tuple[str, str]]] = field(default_factory=dict)
    orphans: dict[asyncio.Task[Any], str] = field(default_factory=dict)
    presence: PresenceSyncing | None = None
    layers: LayerSource | None = None
    held: HeldContainers = field(default_factory=HeldContainers)
    pauses: Pauses = field(default_factory=Pauses)
    start_checks: list[Callable[[Obj, Obj], Awaitable[str]]] = field(default_factory=list)
    on_node: list[Callable[[Obj], None]] = field(default_factory=list)
    service_env: ServiceEnvCache = field(default_factory=ServiceEnvCache)
    image_copies: ImageCopies = field(init=False)
    starts: Slots = field(init=False)
    removals: Slots = field(init=False)
    status_writes: Slots = field(init=False)

    def __post_init__(self) -> None:
        self.image_copies = ImageCopies(self.data_dir)
        limit = self.options.max_parallel_starts
        self.starts = Slots(limit, self.clock)
        self.removals = Slots(limit, self.clock)
        self.status_writes = Slots(limit, self.clock)

    @property
    def facts(self) -> NodeFacts:
        """The fields of this node that appear in pod statuses."""
        return NodeFacts(self.host_ips, self.runtime_name, self.features.of().recursive_readonly_mounts)

    @property
    def log_files(self) -> PodLogFiles:
        """The node's entries in /var/log/pods and /var/log/containers."""
        return PodLogFiles(self.options.log_root, self.data_dir)

    def count_devices(self) -> None:
        """Update the capacity and the allocatable resources from what the device drivers last reported."""
        self.capacity = replace(self.capacity, devices=self.devices.counts())
        healthy = self.devices.counts(only_healthy=True)
        self.allocatable = {**self.allocatable, **{name: str(count) for name, count in healthy.items()}}

    def note_node(self, node: Obj) -> None:
        """Record a newly read Node. Its labels and taints are used to admit pods."""
        if self.node is None or is_newer(node, self.node):
            self.node = node
            for notify in self.on_node:
                notify(node)

    def event(self, pod: Obj, kind: str, reason: str, message: str, container: str = "") -> None:
        """Record an event about a pod, or about one container of it."""
        reference = object_reference("Pod", pod)
        if container:
            reference["fieldPath"] = f"spec.{_list_of(pod['spec'], container)}{{{container}}}"
        # The message may quote a container's output, and the API rejects NUL.
        self.recorder.event(reference, kind, reason, message.replace("\0", "\ufffd"))
