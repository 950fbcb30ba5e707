"""The features that not every container runtime has.

A runtime cannot obey a field that is newer than itself, so the agent uses each of these features only if the runtime
reports it. Otherwise the pod does not start, or is not resized, and its status or an Event gives the reason.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Protocol, runtime_checkable

from windlass.plugin.interfaces.runtime import ContainerConfig, ContainerResources

IDS_PER_POD = 65_536
"""The number of user IDs, and of group IDs, in a pod's user namespace."""


class Restriction(StrEnum):
    """A limit or a security setting that a runtime may enforce. The value is its name in a pod's Event.

    `USER` includes the groups and the image's user. `RUNTIME_HANDLER` means that the runtime obeys or rejects every
    `SandboxConfig.runtime_handler`.
    """

    CPU_LIMIT = "limits.cpu"
    MEMORY_LIMIT = "limits.memory"
    PIDS_LIMIT = "the node's process limit"
    USER = "the user and groups"
    CAPABILITIES = "capabilities.drop"
    NO_NEW_PRIVILEGES = "allowPrivilegeEscalation"
    READONLY_ROOT = "readOnlyRootFilesystem"
    READONLY_MOUNTS = "volumeMounts.readOnly"
    SECCOMP = "seccompProfile"
    APPARMOR = "appArmorProfile"
    RUNTIME_HANDLER = "runtimeClassName"


@dataclass(frozen=True, slots=True)
class RuntimeFeatures:
    """What one handler of a runtime supports.

    - `user_namespaces`: `SandboxConfig.first_host_id`. The IDs of the image and of all mounts are mapped too, so that
      their files have the same owners as without a user namespace.
    - `recursive_readonly_mounts`: `Mount.recursive_readonly`.
    - `strict_groups`: `ContainerConfig.strict_groups`.
    - `pod_limits`: `SandboxConfig.resources` limits all containers of a pod together.
    - `resizing`: the methods of `Resizing`.
    - `cdi`: `ContainerConfig.cdi`. The runtime applies all of it, or raises RuntimeDriverError with the reason.
    - `freezing`: `ContainerStatus.pid` is in a cgroup that has the container's ID in its name and all of its processes.
      The agent may freeze that cgroup for seconds, during which the container is still reported as running.
    - `ulimits`: `ContainerConfig.ulimits`. Without it, a pod starts with a warning.
    - `cdi_tmpfs`: `CdiEdits.tmpfs`.
    - `oci_runtimes`: the names or programs of the installed OCI runtimes by handler, if they are known.
    - `selinux`: `selinux_options` and `Mount.selinux_relabel`. Without this feature, a pod that has such options starts
      with a warning on a node with SELinux.
    - `enforces`: the restrictions that it applies. A container that has another one starts with the warning
      `NotEnforced`. With None, a container that has any starts with the warning `EnforcementUnknown`.
    - `kept_layers`: the methods of `LayerKeeping`. Without it, a Compose service loses its files outside volumes at
      each start, and `compose up` warns of that.
    """

    user_namespaces: bool = False
    recursive_readonly_mounts: bool = False
    strict_groups: bool = False
    pod_limits: bool = False
    resizing: bool = False
    cdi: bool = False
    freezing: bool = False
    ulimits: bool = False
    cdi_tmpfs: bool = False
    oci_runtimes: Mapping[str, str] = field(default_factory=dict, hash=False)
    selinux: bool = False
    enforces: frozenset[Restriction] | None = None
    kept_layers: bool = False


@runtime_checkable
class FeatureReporting(Protocol):
    """Optional for a runtime: its features. Without this method, it is only given recursive read-only mounts."""

    async def runtime_features(self) -> Mapping[str, RuntimeFeatures]:
        """Return the features by handler.

        The empty name is the default handler, and stands for those that are not listed.

        The agent calls this after `start`, and then every ten seconds.
        """
        ...


@runtime_checkable
class CdiChecking(Protocol):
    """Optional for a runtime with the feature `cdi` that rejects some edits.

    The node then does not offer such devices.
    """

    async def check_cdi(self, config: ContainerConfig) -> None:
        """Raise RuntimeDriverError if `create_container` would reject `config.cdi`. Called every few seconds."""
        ...


@runtime_checkable
class Resizing(Protocol):
    """Optional for a runtime that reports the feature `resizing`: new CPU and memory values without a restart.

    The agent raises the pod's limits before its containers', and lowers them afterwards. It never removes a limit.
    """

    async def update_container_resources(self, container_id: str, resources: ContainerResources) -> None:
        """Change the CPU request and the CPU and memory limits of a running container. Ignore an unknown ID."""
        ...

    async def update_pod_sandbox_resources(self, sandbox_id: str, resources: ContainerResources) -> None:
        """Change the values of a pod's cgroup.

        Raise RuntimeDriverError if the pod uses more than the new memory limit.
        """
        ...


@dataclass(frozen=True, slots=True)
class KeptLayer:
    """A writable layer that outlasts containers. `name` has letters, digits and hyphens.

    `container_id` is the last container that was given the layer, and may have been removed.
    """

    name: str
    container_id: str
    labels: Mapping[str, str]


@runtime_checkable
class LayerKeeping(Protocol):
    """Optional for a runtime that reports the feature `kept_layers`: files that pass from one container to the next.

    A layer has all changes to the image, including deletions, owners and modes. It lasts until `remove_kept_layer`,
    also if its container is removed, or if the agent or the machine crashes during any call. While the container runs,
    the layer counts in its `rootfs_bytes`.
    """

    async def keep_layer(self, layer: KeptLayer) -> None:
        """Give a layer to a container, after stopping the one that had it. A new name creates a layer.

        A container that has not started gets the layer's files, and what it flushes there must survive a power failure.
        Otherwise, its own files replace them.
        """
        ...

    async def label_kept_layer(self, name: str, labels: Mapping[str, str]) -> None:
        """Replace a layer's labels. Ignore an unknown name."""
        ...

    async def list_kept_layers(self) -> Sequence[KeptLayer]:
        """List the layers. The agent calls this for every start, so it must be cheap."""
        ...

    async def kept_layer_bytes(self, name: str) -> int:
        """Return a layer's disk usage, or 0 for an unknown name."""
        ...

    async def remove_kept_layer(self, name: str) -> None:
        """Stop a layer's container and delete its files, even on a full disk. Ignore an unknown name."""
        ...


@runtime_checkable
class ImageUnpacking(Protocol):
    """Optional for a runtime: the files of image volumes. The agent shares them between pods, and mounts them."""

    async def unpack_image(self, image_id: str, directory: str, sandbox_id: str) -> None:
        """Copy a local image's files, with their owners and modes, into an empty directory and flush them to the disk.

        The copy must outlast the image. `sandbox_id` is that of a pod which needs it, for a runtime that can read an
        image only in a container. Raise RuntimeDriverError or OSError; the agent then removes the directory.
        """
        ...
