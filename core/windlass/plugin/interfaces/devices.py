"""Device drivers, which offer hardware such as GPUs as extended resources.

A driver lists its devices and describes what a container needs to use them. The agent does the accounting: it publishes
the Node's capacity, assigns devices to pods, remembers that across restarts, and frees them when a pod has ended.

Only `DeviceDriver` is mandatory. The agent detects the other Protocols by their methods.

The Node's `capacity` counts all devices, and `allocatable` the healthy ones. While one is unhealthy, the Node has
`RuntimeDegraded`, and its container gets a free healthy one when it restarts. If `build` raises, the node starts
without the driver, unless the plugin is `required`.
"""

from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from windlass.apimachinery.types import Obj
from windlass.plugin.interfaces.runtime import ContainerConfig, Device, Mount

if TYPE_CHECKING:
    from windlass.client import Client
    from windlass.clock import Clock


@dataclass(frozen=True, slots=True)
class DeviceInfo:
    """One device. `id` must stay the same across restarts. `message` is the reason why it is not healthy.

    `count` is the number of units that it provides. With more than one, several pods share the device.
    `attributes` describe it to users, who see the key `model`. `numa_nodes` are reported to monitoring agents.
    `preview` is what `allocate` would return for it, if known. The device is unhealthy while the node cannot apply
    that.
    """

    id: str
    healthy: bool = True
    message: str = ""
    count: int = 1
    attributes: Mapping[str, str] = field(default_factory=dict, hash=False)
    numa_nodes: Sequence[int] = field(default=(), hash=False)
    preview: DeviceAllocation | None = field(default=None, hash=False)


@dataclass(frozen=True, slots=True)
class DeviceAllocation:
    """What a container gets. Its own variables and mounts take precedence.

    `cdi_devices` are qualified CDI names, such as `example.com/gpu=0`. `annotations` are passed to the runtime.
    `cdi_fallbacks` are CDI names of devices that only a vendor's OCI runtime would add, each with a part of that
    runtime's name, such as `nvidia`. They apply on every other OCI runtime.
    """

    devices: Sequence[Device] = ()
    mounts: Sequence[Mount] = ()
    env: Mapping[str, str] = field(default_factory=dict)
    cdi_devices: Sequence[str] = ()
    annotations: Mapping[str, str] = field(default_factory=dict)
    cdi_fallbacks: Mapping[str, str] = field(default_factory=dict)


class DeviceDriver(Protocol):
    """The devices of one node.

    Each call has ten seconds, must not block the event loop, and may raise RuntimeDriverError.
    """

    async def list_devices(self) -> Mapping[str, Sequence[DeviceInfo]]:
        """Return the devices by resource name, such as `example.com/gpu`. Called at start and every five seconds.

        While this fails, all devices of the driver count as unhealthy.
        """
        ...

    async def allocate(self, resource: str, device_ids: Sequence[str]) -> DeviceAllocation:
        """Prepare distinct healthy devices for a container.

        Called before each creation of it, so it must be idempotent.
        """
        ...


@runtime_checkable
class DeviceWatching(Protocol):
    """Optional: reports changes, so that the agent need not poll."""

    def watch_devices(self) -> AsyncIterator[None]:
        """Yield to make the agent call `list_devices`.

        The agent polls only while a call fails or after this has ended.
        """
        ...


@runtime_checkable
class DevicePreferring(Protocol):
    """Optional: chooses among the free devices, for example by their links to each other."""

    async def preferred_devices(
        self, resource: str, available: Sequence[str], required: Sequence[str], count: int
    ) -> Sequence[str]:
        """Return `count` of the `available` ids for a container.

        It gets the `required` ones, which are among them, anyway.

        The agent ignores other ids, and completes a result that is too short.
        """
        ...


@runtime_checkable
class DevicePreStarting(Protocol):
    """Optional: separates the allocation from the start, as Kubernetes' device plugins do. Both calls have 30 seconds.

    `allocate` is called once for each container, when the pod gets its devices. The agent stores the result until the
    machine restarts. Until then, a container keeps its devices even if they become unhealthy.
    """

    async def pre_start(self, resource: str, device_ids: Sequence[str]) -> None:
        """Prepare a container's devices. Called before each creation of it."""
        ...


@runtime_checkable
class NodeLabeling(Protocol):
    """Optional: describes the devices with labels on the Node."""

    async def node_labels(self) -> Mapping[str, str]:
        """Return the labels. Called after each `list_devices`. The agent removes a label that is no longer returned."""
        ...


@runtime_checkable
class FallbackOffering(Protocol):
    """Optional: gives way to other drivers. Otherwise, a resource that two drivers list is an error.

    Pods keep their devices when the driver of a resource changes. While a pod has one whose id the new driver does not
    list, no other pod gets a device of that resource, because two ids may be the same hardware.
    """

    def is_fallback(self) -> bool:
        """Return whether each of the driver's resources is offered only while no other driver lists it."""
        ...


@runtime_checkable
class CdiResolving(Protocol):
    """Optional: applies the `cdi_devices` of all drivers.

    The agent uses the first such driver. Simulated nodes have none.
    """

    async def add_cdi_devices(self, config: ContainerConfig, names: Sequence[str], user: str) -> ContainerConfig:
        """Return a configuration with the devices' edits. `user` is the container's name or ID, or empty for root."""
        ...


@runtime_checkable
class VariableGuarding(Protocol):
    """Optional: keeps a pod from getting devices through a variable that a vendor's OCI runtime reads."""

    async def guarded_variables(self) -> Mapping[str, str]:
        """Return each such variable with the value that grants nothing. Called before each creation of a container.

        The container gets that value, or its allocation's, unless it is privileged. A container without devices also
        keeps its own if its pod has a hostPath volume, or names a RuntimeClass while the driver is a fallback.
        """
        ...


@dataclass(frozen=True, slots=True)
class ClaimedDevice:
    """A prepared device of a ResourceClaim in the pod's namespace. `cdi_devices` give a container access to it.

    `health` is `Healthy`, `Unhealthy` or `Unknown`. The pod's status shows it, with `message`.
    """

    claim: str
    driver: str
    pool: str
    name: str
    cdi_devices: Sequence[str] = ()
    health: str = "Unknown"
    message: str = ""


@dataclass(frozen=True, slots=True)
class DeviceAccess:
    """The agent's services for a `DeviceBroker`. `client` has the node's credentials.

    - `pods()` returns the node's pods that have not finished.
    - `devices()` returns the devices of all drivers, by resource name.
    - `assigned(pod, container)` returns a container's devices, by resource name.
    - `claimed(pod, container)` returns the devices of its claims.
    - `update_status(pod_uid)` has a pod's status built again, after the health of a claimed device has changed.
    """

    client: Client
    clock: Clock
    pods: Callable[[], Sequence[Obj]]
    devices: Callable[[], Mapping[str, Sequence[DeviceInfo]]]
    assigned: Callable[[Obj, Obj], Mapping[str, Sequence[DeviceInfo]]]
    claimed: Callable[[Obj, Obj], Sequence[ClaimedDevice]]
    update_status: Callable[[str], None] = lambda _pod_uid: None


@runtime_checkable
class DeviceBroker(Protocol):
    """Optional: serves programs on the node, such as drivers that run in pods. Simulated nodes have no brokers.

    A broker cannot be isolated. While it lists a resource without devices, pods that need it wait instead of failing.
    """

    async def serve(self, access: DeviceAccess) -> None:
        """Run until cancelled. If this raises or returns, the agent calls it again after five seconds."""
        ...

    async def prepare_pod(self, pod: Obj) -> None:
        """Prepare the node for a pod with a hostPath volume, before each of its sandboxes.

        Raises RuntimeDriverError.
        """
        ...


@runtime_checkable
class ClaimPreparing(Protocol):
    """Optional for a `DeviceBroker`: prepares the ResourceClaims of pods. The agent uses the first such driver.

    The calls have no deadline, may be cancelled, and are repeated after a RuntimeDriverError.
    """

    async def prepare_claims(self, pod: Obj) -> None:
        """Prepare a pod's claims. Called before each of its sandboxes is created."""
        ...

    def claimed_devices(self, pod: Obj, container: Obj) -> Sequence[ClaimedDevice]:
        """Return a container's devices, also after a restart of the agent.

        Raises RuntimeDriverError if they are not prepared.
        """
        ...

    async def unprepare_claims(self, pod_uid: str) -> None:
        """Release the claims of a pod whose containers will not run again.

        The pod ends only after this has succeeded.
        """
        ...

    def claiming_pods(self) -> Collection[str]:
        """Return the uids of the pods that need `unprepare_claims`, including those of an earlier agent."""
        ...
