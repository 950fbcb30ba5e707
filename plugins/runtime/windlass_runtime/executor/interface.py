"""What an executor receives and returns.

An executor returns commands instead of running them, because a container's parent must outlive the agent.
"""

from abc import ABC, abstractmethod
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from windlass.plugin.interfaces.runtime import ContainerResources, Device, Mount
from windlass.plugin.interfaces.runtime_features import Restriction


@dataclass(frozen=True, slots=True, kw_only=True)
class Container:
    """A container, as Windlass has prepared it.

    - `directory`: for the executor's files. It is deleted with the container.
    - `root`: the image with a writable layer. It is mounted only for the command that `Executor.start` returns.
    - `pid`: the first process, as the node sees it. It is 0 before the start.
    - `cgroup`: the path of its cgroup, which already has the limits in `resources`.
    - `seccomp`: the profile, as `linux.seccomp` of an OCI configuration. None means unconfined.

    Only a command that detaches must apply the remaining fields:

    - `namespaces`: the files of the namespaces to join, by OCI type. An empty path stands for a new namespace.
    - `mounts`: recursive bind mounts, in order. Like `root`, their sources exist only for the start command.
    - `devices`: those besides the standard ones. A `privileged` container may also open any other device.
    - `readonly_root`, `masked_paths`, `readonly_paths`: what the container must not write or read.
    """

    id: str
    directory: Path
    root: Path
    pid: int
    cgroup: str
    resources: ContainerResources
    annotations: Mapping[str, str]
    privileged: bool
    seccomp: Mapping[str, Any] | None
    namespaces: Mapping[str, str]
    mounts: Sequence[Mount]
    devices: Sequence[Device]
    readonly_root: bool
    masked_paths: Sequence[str]
    readonly_paths: Sequence[str]


@dataclass(frozen=True, slots=True, kw_only=True)
class Process:
    """A program to run in a container, with the image's defaults applied and the user resolved.

    `capabilities` has names such as `CAP_CHOWN`. `directory` is an empty directory on the node, for files about this
    process. It is the working directory of the `Launch`.
    """

    args: Sequence[str]
    env: Mapping[str, str]
    working_dir: str
    uid: int
    gid: int
    groups: Sequence[int]
    capabilities: Sequence[str]
    no_new_privileges: bool
    terminal: bool
    directory: Path


@dataclass(frozen=True, slots=True)
class Launch:
    """A command of the node that starts a process. It runs as root, with the process's streams and only `PATH` set.

    Without `pid_file`, the command itself becomes the process. It starts in the container's cgroup and namespaces, but
    sees the node's files. `Container.root` then has the volumes, /proc, /sys and /dev, and is read-only if it should
    be. With `reports_start`, the command gets descriptor 3, and the start lasts until it closes that. Any text that it
    writes there is the start's error.

    With `pid_file`, the command detaches, as `runc run --detach` does: it starts the process in `Container.cgroup`,
    writes its ID to that file and exits. If it fails, its stderr is the start's error. For a process with a terminal,
    it sends the master side to the socket `console_socket`. Both are file names in `Process.directory`.
    """

    command: Sequence[str]
    reports_start: bool = False
    pid_file: str = ""
    console_socket: str = ""


class Executor(ABC):
    """The part of a runtime that starts processes. Its methods run in a thread, and may write files.

    They raise RuntimeDriverError or OSError to reject a container. They must keep no state in memory, because the
    agent may restart between two calls.
    """

    name: str
    """With `version`, the Node's `containerRuntimeVersion`."""
    version: str = "1"
    enforces: Collection[Restriction] = ()
    """What its commands enforce. Windlass adds limits and read-only volumes. Only root runs without `USER`."""

    @abstractmethod
    def start(self, container: Container, process: Process) -> Launch:
        """Return the command that starts a container's first process. Called once, when the container is created."""

    @abstractmethod
    def exec(self, container: Container, process: Process) -> Launch:
        """Return the command that starts another process in a running container, for `exec`, probes and hooks."""

    def signal(self, container: Container, number: int) -> Sequence[str] | None:  # noqa: ARG002 - for subclasses
        """Return the command that sends the stop signal, or None to send it to `container.pid`.

        After the grace period, Windlass kills all processes of the container's cgroup.
        """
        return None

    def check(self) -> None:  # noqa: B027 - optional
        """Raise RuntimeDriverError if no container can start, as when a program is missing. The node is then NotReady.

        The agent calls this every few seconds, so it must be cheap.
        """
