"""Volume drivers, with the operations of CSI.

A driver is one object with one or more capabilities, each of which is a Protocol here. Callers detect a capability with
`isinstance`, so a driver that cannot provision volumes simply omits `create_volume`.

On a node (`NodeVolumeDriver`), the order of calls is `node_stage_volume`, `node_publish_volume`,
`node_unpublish_volume` and `node_unstage_volume`. Staging happens once per node and volume, and only if the driver
declares it. Publishing happens once per pod, into a directory that the driver fills or mounts. Ephemeral volumes
(emptyDir, configMap, ...) are not staged.

Dynamic provisioning (`VolumeProvisioner`) starts when a claim names a StorageClass with the driver's `provisioner`. The
agent of the selected node calls `create_volume` and writes a PersistentVolume with the returned source. The node
operations follow. When the volume is released and its reclaim policy is Delete, the agent calls `delete_volume`.

A driver that can expand volumes has `expand_volume` (`VolumeExpander`). If a file system must be resized afterwards, it
also has `node_expand_volume` (`NodeVolumeExpander`), which is called while the volume is staged. A driver that takes
snapshots has `create_snapshot` and `delete_snapshot` (`VolumeSnapshotter`).

A volume that must first be attached to the node needs a CSIDriver with `attachRequired`, and an attacher: a controller
from `register_controllers`, or Kubernetes' external-attacher. The attacher watches the VolumeAttachments that name it
and sets `status.attached`. When one is being deleted, it detaches the volume and then removes its finalizer. A volume
is not staged until it is attached.

A remote ReadWriteOnce volume is granted to one node at a time, from before it is staged until it is unstaged. In every
call for a claim, `volume_secrets.class_secret()` returns the credentials of its StorageClass.

A `VolumeBroker` passes volumes on to drivers that run outside the agent and register at run time, as CSI drivers do.

For example, a claim for 1Gi in a class with the provisioner `windlass.dev/loop` causes these calls:

    create_volume(name="pvc-<uid>", capacity_bytes=1 << 30)
        -> CreatedVolume(source={"csi": {"driver": "loop.windlass.dev", "volumeHandle": "pvc-<uid>"}})
    node_stage_volume(pv, "/.../staging")
    node_publish_volume(request)  # for each pod, with the staging directory

Every operation is idempotent, and every reverse operation is safe without its counterpart. A driver must never follow a
symlink out of the directory that it was given. `windlass.plugin.hostfs` has functions for that.
"""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from windlass.apimachinery.types import Obj

if TYPE_CHECKING:
    from windlass.client.client import Client
    from windlass.client.recorder import EventRecorder
    from windlass.clock import Clock


@dataclass(frozen=True, slots=True)
class VolumeAccess:
    """The agent's services for a driver that publishes a volume.

    - `fetch(kind, namespace, name)` reads a ConfigMap, Secret, PersistentVolumeClaim or CSIDriver with the node's
      credentials, or returns None if it does not exist. The agent publishes the volume again when that object changes.
      Raises ApiError.
    - `token(pod, audience, expiration_seconds)` returns a service account token and the seconds until it should be
      refreshed. Until then it returns the same token. Raises ApiError.
    - `memory_bytes` is the node's memory.
    """

    fetch: Callable[[str, str, str], Awaitable[Obj | None]]
    token: Callable[[Obj, str, int], Awaitable[tuple[str, float]]]
    memory_bytes: int = 0


@dataclass(frozen=True, slots=True)
class PublishRequest:
    """A request to publish one volume for one pod.

    - `volume`: the entry of `spec.volumes`.
    - `target`: the directory to fill or mount on. Its parent exists; the driver creates the directory itself.
    - `fs_group`: None leaves ownership unchanged.
    - `persistent_volume`: the PersistentVolume behind a claim, otherwise None.
    - `staging`: the directory of `node_stage_volume`; empty if the driver does not stage.
    - `ips`, `host_ips`, `allocatable`: values for the downward API.
    """

    pod: Obj
    volume: Obj
    target: str
    readonly: bool = False
    fs_group: int | None = None
    persistent_volume: Obj | None = None
    staging: str = ""
    ips: Sequence[str] = ()
    host_ips: Sequence[str] = ()
    allocatable: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Published:
    """A published volume.

    - `path`: the path that is bind-mounted into containers, often `target` itself.
    - `refresh_seconds`: when to publish again, for example to rotate a token. With None, the volume is published again
      only when a fetched object or the pod's labels or annotations change.
    - `readonly`: the volume is mounted read-only, whatever the container specifies.
    - `size_limit_bytes`: the usage above which the pod is evicted. 0 means no limit.
    - `is_device`: `path` is a block device, as for a PersistentVolume with volumeMode Block.
    """

    path: str
    refresh_seconds: float | None = None
    readonly: bool = False
    size_limit_bytes: int = 0
    is_device: bool = False


@dataclass(frozen=True, slots=True)
class VolumeUsage:
    """A volume's usage and capacity. A value is -1 if it is unknown.

    `shared` means that the numbers describe a whole file system that has other users too.
    """

    used_bytes: int = -1
    capacity_bytes: int = -1
    used_inodes: int = -1
    capacity_inodes: int = -1
    shared: bool = False
    available_bytes: int = -1
    available_inodes: int = -1


class NodeVolumeDriver(Protocol):
    """Serves one type of volume on one node. Methods must not block the event loop.

    `sources` are the keys of a pod's volume entry that the driver serves (`emptyDir`, `configMap`, ...), or CSI driver
    names for persistent volumes. A failure raises VolumeDriverError with a standard Kubernetes reason.
    """

    sources: Sequence[str]
    stages: bool

    async def node_stage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Prepare the volume on this node, once for all of its pods.

        `persistent_volume["status"]["attachmentMetadata"]` has the attacher's metadata, or None if there is no
        attacher.
        """
        ...

    async def node_unstage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Reverse `node_stage_volume`, and remove the directory `staging`.

        It is called after the node's last pod, even if `stages` is false. Raise VolumeDriverError while writes wait in
        a cache: the call is repeated, and no other node gets a ReadWriteOnce volume until it succeeds.
        """
        ...

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:
        """Make the volume available in the pod's directory. A repeated call refreshes its content atomically."""
        ...

    async def node_unpublish_volume(self, target: str) -> None:
        """Reverse `node_publish_volume`, using only the path: the pod may already be deleted."""
        ...

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Return the volume's usage. `path` is `Published.path`."""
        ...


@runtime_checkable
class VolumeMonitor(Protocol):
    """Reports the health of the persistent volumes that are in use on a node."""

    async def node_get_volume_condition(self, persistent_volume: Obj, staging: str) -> str:
        """Return '' if a volume works, or else a sentence that names its server and the fault.

        The agent calls this every 15 seconds, and shows the sentence to the volume's pods. A call that takes over
        10 seconds is reported as a fault, and is not repeated until it returns.
        """
        ...


@runtime_checkable
class VolumeInterrupter(Protocol):
    """Frees the processes that wait for a hung file server. Such a process may not even exit on SIGKILL."""

    async def node_interrupt_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Fail a volume's waiting requests if its server does not respond, and otherwise do nothing. Keep any cache.

        `windlass down` calls this for all volumes at once, before it stops the containers.
        """
        ...


@runtime_checkable
class VolumeFencer(Protocol):
    """Stops the delayed writes of a node that has lost a ReadWriteOnce volume.

    A driver with a write cache needs this.
    """

    async def node_fence_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Stop writing to a volume, and never upload what is cached: another node may have newer data.

        The agent calls this before it unpublishes and unstages the volume, which may not be mounted.
        """
        ...


@dataclass(frozen=True, slots=True)
class CreateVolumeRequest:
    """A request to create a volume. `name` is unique: a repeated request returns the same volume.

    `parameters` come from the StorageClass. `source` is the PersistentVolume to clone, and `snapshot` is the handle of
    the snapshot to restore. At most one of the two is set.
    """

    name: str
    capacity_bytes: int
    access_modes: Sequence[str] = ()
    volume_mode: str = "Filesystem"
    parameters: Mapping[str, str] = field(default_factory=dict)
    source: Obj | None = None
    snapshot: str = ""


@dataclass(frozen=True, slots=True)
class CreatedVolume:
    """A new volume. `source` is copied into the PersistentVolume's spec: `{"local": {...}}` or `{"csi": {...}}`.

    If `node_local` is true, only this node can access the volume, and the PersistentVolume gets a node affinity.
    Otherwise any node with the driver may be called to expand, copy or delete it, or to repeat an unfinished call.
    """

    capacity_bytes: int
    source: Obj
    node_local: bool = True


@runtime_checkable
class VolumeProvisioner(Protocol):
    """Creates and deletes volumes, on the node that was selected for the first pod.

    `provisioner` is the name that StorageClasses use. A failure raises VolumeDriverError and leaves nothing behind. If
    there is not enough space, use the reason `ResourceExhausted`, so that another node can be selected. What a
    method has created, expanded or deleted must be on disk when it returns.
    """

    provisioner: str

    async def create_volume(self, request: CreateVolumeRequest) -> CreatedVolume:
        """Create a volume of at least the requested size, either empty or as a copy of the source."""
        ...

    async def delete_volume(self, persistent_volume: Obj) -> None:
        """Delete a volume and its data. Succeeds if it is already deleted; raises while it is staged on this node."""
        ...

    async def get_capacity(self, parameters: Mapping[str, str]) -> int:
        """Return the number of bytes available for new volumes of a class."""
        ...


@runtime_checkable
class VolumeLimiter(Protocol):
    """Limits the number of volumes in use on one node. The scheduler respects the limit."""

    max_volumes_per_node: int


@runtime_checkable
class VolumeExpander(Protocol):
    """Expands volumes, whether or not they are in use. It never shrinks them."""

    async def expand_volume(self, persistent_volume: Obj, capacity_bytes: int) -> int:
        """Expand a volume. Return its size in bytes, which may exceed the request."""
        ...


@runtime_checkable
class NodeVolumeExpander(Protocol):
    """Resizes the file system after `expand_volume`. Without this capability, expansion is complete at once."""

    async def node_expand_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Resize a staged volume's file system to fill the volume, while pods use it."""
        ...


@dataclass(frozen=True, slots=True)
class CreatedSnapshot:
    """A new snapshot. `handle` is the driver's ID for it, and `size_bytes` is the minimum size of a restored volume."""

    handle: str
    size_bytes: int


@runtime_checkable
class VolumeSnapshotter(Protocol):
    """Takes snapshots of volumes, whether or not they are in use.

    A snapshot is immutable. It is not affected by the deletion of its volume, or by writes to a volume restored from it
    (`CreateVolumeRequest.snapshot`). It is reported as ready when `create_snapshot` returns, so it must be on disk by
    then.
    """

    async def create_snapshot(self, name: str, persistent_volume: Obj) -> CreatedSnapshot:
        """Take a snapshot.

        A repeated request with the same name returns the first one, even if the volume has changed.
        """
        ...

    async def delete_snapshot(self, handle: str) -> None:
        """Delete a snapshot. Succeeds if it is already deleted."""
        ...


@dataclass(frozen=True, slots=True)
class RegisteredDriver:
    """What a driver reports about a node.

    `topology` becomes labels of the Node. A `max_volumes` of 0 means no limit.
    """

    name: str
    node_id: str
    topology: Mapping[str, str] = field(default_factory=dict)
    max_volumes: int = 0


@dataclass(frozen=True, slots=True)
class BrokerAccess:
    """The agent's services for a `VolumeBroker`. `client` has the node's credentials.

    - `register(driver)` records a driver in the CSINode and the Node. Raises VolumeDriverError if it is rejected, and
      ApiError if the call should be repeated.
    - `unregister_except(names)` removes all other registered drivers, including an earlier agent's. Raises ApiError.
    - `retry_volumes()` ends the back-off of the volumes that could not be published.
    """

    client: Client
    clock: Clock
    recorder: EventRecorder
    register: Callable[[RegisteredDriver], Awaitable[None]]
    unregister_except: Callable[[Collection[str]], Awaitable[None]]
    retry_volumes: Callable[[], None]


@runtime_checkable
class VolumeBroker(Protocol):
    """Serves the source `csi`: the volumes of every CSI driver name that no other volume driver has in its `sources`.

    A node has one broker, which cannot be isolated. Its drivers may run in pods. A cleanup of the node therefore first
    stops the pods that use the broker's volumes and unpublishes those, without `serve`. It stops the other pods
    afterwards.
    """

    async def serve(self, access: BrokerAccess) -> None:
        """Register and unregister drivers until cancelled."""
        ...

    async def prepare_pod(self, pod: Obj) -> None:
        """Prepare the node for a pod that may be a driver, before each of its hostPath volumes.

        Raises VolumeDriverError.
        """
        ...

    async def check_driver(self, name: str) -> None:
        """Raise VolumeDriverError unless a driver is registered.

        The agent calls this before it waits for an attachment.
        """
        ...

    async def teardown(self) -> None:
        """Remove what is left on the host, after a cleanup has removed all pods. Raises VolumeDriverError."""
        ...
