"""Container runtimes, with the operations of CRI.

A runtime runs pod sandboxes, which hold a pod's shared namespaces, and containers inside them. The calls for one pod
are:

1. `run_pod_sandbox`. The network driver then attaches the sandbox.
2. For each container, `pull_image`, `create_container` and `start_container`.
3. For each container, `stop_container` and `remove_container`.
4. `stop_pod_sandbox` and `remove_pod_sandbox`.

Every operation is idempotent, and stopping or removing is safe without a start. Everything that a runtime creates must
carry the given labels, so that a restarted agent can find it with `list_*`.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Protocol, runtime_checkable

from windlass.errors import RuntimeDriverError
from windlass.plugin.hostfs.cdi import CdiEdits

HOST_IMAGE = "host"


def is_host_image(image: str) -> bool:
    """Return whether an image name means the node's file system, in runtimes that support it.

    Pod Security `baseline` rejects it.
    """
    return image.partition(":")[0] == HOST_IMAGE and "/" not in image


class ContainerState(StrEnum):
    """CRI's container states."""

    CREATED = "created"
    RUNNING = "running"
    EXITED = "exited"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class ContainerResources:
    """Cgroup limits; 0 means no limit.

    CPU is in millicores, memory in bytes, and `oom_score_adj` is the kernel's value.
    """

    cpu_request_millis: int = 0
    cpu_limit_millis: int = 0
    memory_limit_bytes: int = 0
    pids_limit: int = 0
    oom_score_adj: int = 0


@dataclass(frozen=True, slots=True)
class SandboxConfig:
    """The configuration of a pod sandbox.

    - `labels`: identify the sandbox.
    - `host_*`: use the node's namespace of that type.
    - `share_process_namespace`: the containers see each other's processes, and the sandbox's process is PID 1.
    - `sysctls`: set in the sandbox's namespaces.
    - `cgroup_parent`: the pod's cgroup. If it is empty, the runtime chooses one.
    - `resources`: the limits of that cgroup, which apply to all containers together.
    - `privileged`: one of the pod's containers is privileged.
    - `first_host_id`: if it is not 0, the pod has a user namespace, whose user and group 0 have this ID on the node.
    - `selinux_options`: those of `user`, `role`, `type` and `level` that the pod sets in its SELinux label.
    """

    name: str
    namespace: str
    uid: str
    attempt: int = 0
    hostname: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)
    host_network: bool = False
    cgroup_parent: str = ""
    log_directory: str = ""
    runtime_handler: str = ""
    annotations: Mapping[str, str] = field(default_factory=dict)
    host_pid: bool = False
    host_ipc: bool = False
    share_process_namespace: bool = False
    sysctls: Mapping[str, str] = field(default_factory=dict)
    resources: ContainerResources = field(default_factory=ContainerResources)
    privileged: bool = False
    first_host_id: int = 0
    selinux_options: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class SandboxStatus:
    """The status of a sandbox. `netns_path` is empty with the host network, and in runtimes without namespaces.

    `ips` is set if the network driver has nothing to attach: the runtime has its own network, or is `EarlyAttaching`.
    """

    id: str
    ready: bool
    created_at: float
    labels: Mapping[str, str]
    netns_path: str = ""
    attempt: int = 0
    ips: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class Mount:
    """A bind mount of a host path into the container. `propagation` is private, rslave or rshared.

    With `recursive_readonly`, the mounts below the source are read-only too. With `fill_from_image`, a source that
    is an empty directory first gets the image's files at `container_path`, with their owners and modes.

    A runtime that uses SELinux obeys `selinux_relabel`: `private` gives the source the container's label, and `shared`
    one that all containers may use. If it is empty, the source's label must not change.
    """

    host_path: str
    container_path: str
    readonly: bool = False
    propagation: str = "private"
    recursive_readonly: bool = False
    fill_from_image: bool = False
    selinux_relabel: str = ""


@dataclass(frozen=True, slots=True)
class Device:
    """A host device in the container. `permissions` is a combination of r, w and m."""

    host_path: str
    container_path: str
    permissions: str = "rwm"


@dataclass(frozen=True, slots=True)
class ContainerConfig:
    """The configuration of a container.

    - `command`, `args`: None uses the image's.
    - `log_path`: the log file, in CRI format.
    - `user`: `user[:group]`, by name or number. Empty uses the image's.
    - `add_capabilities`, `drop_capabilities`: applied in the order add ALL, drop ALL, add by name, drop by name.
    - `seccomp_profile`: `runtime/default`, `unconfined` or `localhost/<absolute path of a profile>`.
    - `apparmor_profile`: the same forms. If it is empty, the runtime chooses.
    - `target_container_id`: for an ephemeral container, the container whose PID namespace it shares.
    - `unmasked_proc`: `procMount: Unmasked`.
    - `stdin_once`: close stdin when the first attached client disconnects.
    - `runs_to_completion`: an init container that must exit before the next container starts.
    - `strict_groups`: do not add the groups that the image's /etc/group lists for the user.
    - `stop_signal`: a name or number that replaces the image's stop signal.
    - `ulimits`: soft and hard limits by names such as `nofile`. -1 is unlimited.
    - `annotations`: the pod's. `device_annotations` are those of device drivers, for the OCI runtime.
    - `oom_group`: set `memory.oom.group`, so that an OOM kill stops all processes. It is true only on cgroup v2.
    - `allows_readonly_submounts`: a runtime that makes all read-only mounts recursive by default, as Docker does, may
      do so.
    - `selinux_options`: as for the sandbox. If it is empty, the container has the sandbox's label.
    - `unset_env`: variables of the image that the container does not get. One that is also in `env` has that value.
    """

    name: str
    attempt: int
    image: str
    command: Sequence[str] | None = None
    args: Sequence[str] | None = None
    working_dir: str = ""
    env: Mapping[str, str] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    mounts: Sequence[Mount] = ()
    resources: ContainerResources = field(default_factory=ContainerResources)
    stdin: bool = False
    tty: bool = False
    log_path: str = ""
    user: str = ""
    privileged: bool = False
    readonly_rootfs: bool = False
    add_capabilities: Sequence[str] = ()
    drop_capabilities: Sequence[str] = ()
    annotations: Mapping[str, str] = field(default_factory=dict)
    stdin_once: bool = False
    supplemental_groups: Sequence[int] = ()
    no_new_privileges: bool = False
    seccomp_profile: str = "runtime/default"
    apparmor_profile: str = ""
    unmasked_proc: bool = False
    devices: Sequence[Device] = ()
    target_container_id: str = ""
    runs_to_completion: bool = False
    strict_groups: bool = False
    device_annotations: Mapping[str, str] = field(default_factory=dict)
    cdi: CdiEdits | None = None
    stop_signal: str = ""
    ulimits: Mapping[str, tuple[int, int]] = field(default_factory=dict)
    oom_group: bool = False
    allows_readonly_submounts: bool = False
    selinux_options: Mapping[str, str] = field(default_factory=dict)
    unset_env: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class ContainerStatus:
    """The status of a container. Times are Unix seconds, or 0 if not yet reached.

    `reason` is, for example, OOMKilled, Error or Completed. `log_path` is set by a runtime that does not write to
    `ContainerConfig.log_path`. `user` is the numeric `uid:gid` that the container starts with, and `groups` are all of
    its groups. Both are empty if the runtime does not know them.

    `image_id` is the `id` of an `Image`. `image_ref` is `REPOSITORY@DIGEST` for a pulled image, and becomes the
    `imageID`.
    """

    id: str
    sandbox_id: str
    name: str
    attempt: int
    state: ContainerState
    image: str
    image_id: str
    created_at: float
    started_at: float
    finished_at: float
    exit_code: int
    reason: str
    message: str
    labels: Mapping[str, str]
    pid: int = 0
    log_path: str = ""
    user: str = ""
    groups: Sequence[int] = ()
    image_ref: str = ""


@dataclass(frozen=True, slots=True)
class RuntimeEvent:
    """A notification that a container or sandbox has changed. `type` is started, stopped, removed or oom."""

    type: str
    sandbox_id: str
    container_id: str


@dataclass(frozen=True, slots=True)
class Image:
    """A local image. `size_bytes` is its size on disk, and `repo_tags` are its names.

    Garbage collection never removes a `pinned` image. A runtime that shares its image store with other programs must
    pin every image that it did not pull or import itself.

    `user` is the image's `user[:group]`, empty for root. A `warning` becomes an Event of each pod that uses the image.
    Only `image_status` sets them.
    """

    id: str
    repo_tags: Sequence[str]
    size_bytes: int
    pinned: bool = False
    user: str = ""
    warning: str = ""


@dataclass(frozen=True, slots=True)
class LogLine:
    """One line of a container's output. `stream`: stdout or stderr; `timestamp`: RFC 3339 with nanoseconds."""

    timestamp: str
    stream: str
    content: bytes


@dataclass(frozen=True, slots=True)
class ExecResult:
    """The result of a command in a container.

    `output` is stdout and stderr interleaved, truncated at the requested limit.
    """

    exit_code: int
    output: bytes


class ExecTimeoutError(RuntimeDriverError):
    """A command in a container timed out and was killed."""


@dataclass(frozen=True, slots=True)
class ContainerStats:
    """A container's resource usage. CPU is in nanoseconds since its start; memory and storage are in bytes.

    `memory_working_set_bytes` is usage minus inactive file cache, and eviction is based on it. `rootfs_bytes` is what
    the container wrote outside its volumes, and `log_bytes` is the size of its log. A value is -1 if it is unknown.
    """

    container_id: str
    name: str
    labels: Mapping[str, str]
    timestamp: float
    cpu_usage_nanoseconds: int
    memory_usage_bytes: int
    memory_working_set_bytes: int
    memory_rss_bytes: int = 0
    rootfs_bytes: int = -1
    log_bytes: int = -1
    pids: int = 0


@dataclass(frozen=True, slots=True)
class RegistryAuth:
    """Credentials for one pull, from an image pull secret."""

    username: str = ""
    password: str = ""
    identity_token: str = ""
    server_address: str = ""


class ContainerStream(Protocol):
    """A connection to a process in a container (exec), or to a container's own streams (attach).

    It supports one reader and one writer at a time. After `close`, an exec process gets a hangup and is killed a second
    later. An attached container keeps running.
    """

    def output(self) -> AsyncIterator[tuple[str, bytes]]:
        """Yield ("stdout" | "stderr", bytes) until both have ended; everything is stdout with a tty."""
        ...

    async def write(self, data: bytes) -> None:
        """Write to stdin. Waits while the process is not reading."""
        ...

    async def close_stdin(self) -> None:
        """Close stdin. For a container without `stdin_once` it stays open. Output continues in either case."""
        ...

    async def resize(self, width: int, height: int) -> None:
        """Set the terminal's size in characters. Does nothing without a tty."""
        ...

    async def wait(self) -> int:
        """Return the exit code, after the output has ended. Raises RuntimeDriverError if the output was cut off."""
        ...

    async def close(self) -> None:
        """Close the connection. Idempotent."""
        ...


@dataclass(frozen=True, slots=True)
class RuntimeStatus:
    """The runtime's readiness, and its identity for nodeInfo. `image_filesystem` is a host path on its images' disk."""

    ready: bool
    name: str
    version: str
    message: str = ""
    image_filesystem: str = ""


class RuntimeDriver(Protocol):
    """A container runtime. A failure raises RuntimeDriverError with a standard reason, such as ErrImagePull.

    No method may block the event loop. `list_*` and `*_status` may be called at any time.
    """

    async def start(self) -> None:
        """Initialize the runtime, for example connect and build the sandbox image. Idempotent."""
        ...

    async def close(self) -> None:
        """Release connections; leave every container running."""
        ...

    async def status(self) -> RuntimeStatus:
        """Return whether the runtime is ready to run pods."""
        ...

    async def run_pod_sandbox(self, config: SandboxConfig) -> str:
        """Create and start a sandbox, and return its ID. The same configuration returns the same sandbox."""
        ...

    async def stop_pod_sandbox(self, sandbox_id: str) -> None:
        """Stop a sandbox and kill its remaining containers. Ignore an unknown ID."""
        ...

    async def remove_pod_sandbox(self, sandbox_id: str) -> None:
        """Remove a sandbox with all of its containers. Ignore an unknown ID."""
        ...

    async def pod_sandbox_status(self, sandbox_id: str) -> SandboxStatus | None:
        """Return a sandbox's status, or None if it does not exist."""
        ...

    async def list_pod_sandboxes(self) -> Sequence[SandboxStatus]:
        """List the sandboxes that this driver created, ready or not."""
        ...

    async def create_container(self, sandbox_id: str, config: ContainerConfig) -> str:
        """Create a container in a sandbox and return its id; the same (sandbox, name, attempt) returns the same id."""
        ...

    async def start_container(self, container_id: str) -> None:
        """Start a created container. Do nothing if it is already running.

        If its command cannot be started, raise RuntimeDriverError. The container's status is then `EXITED`, with the
        reason `StartError`.
        """
        ...

    async def stop_container(self, container_id: str, timeout_seconds: float) -> None:
        """Send SIGTERM, then SIGKILL after the timeout. Ignore an unknown ID."""
        ...

    async def remove_container(self, container_id: str) -> None:
        """Remove a container, killing it if necessary. Ignore an unknown ID."""
        ...

    async def container_status(self, container_id: str) -> ContainerStatus | None:
        """Return a container's status, or None if it does not exist."""
        ...

    async def list_containers(self, sandbox_id: str = "") -> Sequence[ContainerStatus]:
        """List the containers that this driver created, running or not, in one sandbox or in all.

        A container that does not respond must neither delay the list for long nor be omitted. Its state is UNKNOWN.
        """
        ...

    def container_logs(
        self, container_id: str, *, follow: bool, since: float = 0.0, tail: int = -1
    ) -> AsyncIterator[LogLine]:
        """Yield a container's output; with `follow`, until it exits.

        `since` is in Unix seconds. `tail=-1` means all. Raises RuntimeDriverError if the output is cut off.
        """
        ...

    async def exec_sync(
        self, container_id: str, command: Sequence[str], *, timeout_seconds: float, max_output_bytes: int = 16_384
    ) -> ExecResult:
        """Run a command in a running container and wait for it. On timeout, kill it and raise ExecTimeoutError."""
        ...

    async def exec(self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool) -> ContainerStream:
        """Start a command in a running container and connect to it."""
        ...

    async def attach(self, container_id: str, *, stdin: bool) -> ContainerStream:
        """Connect to the streams of a running container's main process, through a tty if it was created with one."""
        ...

    async def container_stats(self) -> Sequence[ContainerStats]:
        """Return the usage of every running container that this driver created."""
        ...

    async def pull_image(self, image: str, auth: RegistryAuth | None = None) -> str:
        """Pull an image and return its ID. Raises RuntimeDriverError with a reason such as ErrImagePull."""
        ...

    async def import_images(self, archive: str) -> Sequence[str]:
        """Load a `docker save` or OCI archive from a local file, and return the names of its images."""
        ...

    async def image_status(self, image: str) -> Image | None:
        """Return a local image, or None if it is not present."""
        ...

    async def list_images(self) -> Sequence[Image]:
        """List local images."""
        ...

    async def remove_image(self, image: str) -> None:
        """Remove a local image. Ignore an unknown one."""
        ...

    def events(self) -> AsyncIterator[RuntimeEvent]:
        """Yield events indefinitely. After an exception, the caller reconnects."""
        ...


@runtime_checkable
class HostChecking(Protocol):
    """Optional for a runtime or a network driver: a check that pods can work on this host.

    The agent calls a runtime once, after `start`. `windlass up` and `join` call a network driver, before any `setup`.
    """

    async def check_host(self) -> str:
        """Return why pods cannot work and how to fix it, or an empty string. The caller exits with that message."""
        ...


@runtime_checkable
class HostCleaning(Protocol):
    """Optional for a runtime: cleanup of the host. `windlass down` calls it after removing all sandboxes."""

    async def teardown(self) -> None:
        """Remove what the runtime created on the host for all pods together. Safe to repeat."""
        ...


@runtime_checkable
class CpuWeighting(Protocol):
    """Optional for a runtime that honours `cgroup_parent`: the CPU weights of the cgroups above the pods' cgroups."""

    async def set_cpu_weights(self, cpu_millis: Mapping[str, int]) -> None:
        """Give each cgroup, by path, the weight of a CPU request. The agent calls this whenever the values change.

        A cgroup that does not exist must get its weight when it is created.
        """
        ...


@runtime_checkable
class EarlyAttaching(Protocol):
    """Optional for a runtime whose handlers read the network namespace only when they start, as gVisor and Kata do."""

    async def run_attached_pod_sandbox(
        self, config: SandboxConfig, attach: Callable[[str, str], Awaitable[Sequence[str]]]
    ) -> str:
        """Run a sandbox that has a `runtime_handler`. The agent calls this instead of `run_pod_sandbox`.

        Await `attach(sandbox_id, netns_path)` before the handler starts, and report its result as the sandbox's `ips`.
        """
        ...


@runtime_checkable
class ConnectionSimulating(Protocol):
    """Optional for a runtime whose pods have no network. The agent calls it instead of connecting to a pod."""

    async def simulate_connection(self, container_id: str, purpose: str) -> str:
        """Return why a request fails, or ''.

        `purpose` is `startup-probe`, `liveness-probe`, `readiness-probe` or `http-hook`.
        """
        ...
