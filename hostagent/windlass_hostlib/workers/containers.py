"""How a worker follows the node's containers, and reads their logs and usage before they are removed."""

from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from enum import IntEnum
from typing import Literal, Protocol, runtime_checkable

from windlass.clock import Clock
from windlass.plugin.interfaces.runtime import ContainerStatus, LogLine


class PodStage(IntEnum):
    """An ACTIVE pod may still start containers. A FINISHED one starts none, and a DELETED one is leaving the node."""

    ACTIVE = 0
    FINISHED = 1
    DELETED = 2


@dataclass(frozen=True, slots=True)
class PodContainers:
    """A pod, and attempts of its containers that the runtime has."""

    uid: str
    namespace: str
    stage: PodStage
    containers: Sequence[ContainerStatus]


@dataclass(frozen=True, slots=True)
class LogFiles:
    """A container's log is in `path`.

    Rotation renames it to `path.1`, and so on, until there are `max_files` in all.
    """

    path: str
    format: Literal["cri", "json-file"]
    max_files: int


@dataclass(frozen=True, slots=True)
class PodUsage:
    """The counters of a pod's cgroup, which include exited containers and the page cache.

    `cgroup_id` changes when they restart from zero. `peak_memory_bytes` is None if the kernel does not record it.
    """

    cgroup_id: str
    cpu_seconds: float
    peak_memory_bytes: int | None


@runtime_checkable
class PodInspecting(Protocol):
    """Optional for a runtime: direct access to logs and counters. Both methods may raise RuntimeDriverError."""

    def log_files(self, container: ContainerStatus) -> LogFiles | None:
        """Return where a container's log is; None if that is unknown."""
        ...

    async def pod_usage(self, sandbox_id: str) -> PodUsage | None:
        """Read the cgroup of a sandbox's pod; None if it has none."""
        ...


class ContainerNode(PodInspecting, Protocol):
    """What the agent offers to a `ContainerWatching` worker. `is_simulated` is true in the test kit."""

    clock: Clock
    is_simulated: bool

    def container_logs(self, container_id: str, since: float = 0.0) -> AsyncIterator[LogLine]:
        """Yield a container's output so far, on any runtime. `since` is in Unix seconds. Raises RuntimeDriverError."""
        ...

    def sampled_usage(self, container_id: str) -> tuple[float, int] | None:
        """Return a running container's CPU seconds and working set in bytes, from a sample that is taken every 10 s."""
        ...


@runtime_checkable
class ContainerWatching(Protocol):
    """Optional for a node worker. `windlass down` also builds it, and calls only `watch` and `before_removal`.

    The agent samples all containers for such a worker. One that calls `sampled_usage` at least once a minute while it
    needs samples, or never, can set the attribute `polls_sampled_usage = True`. An agent with `stats_on_demand` then
    samples only while it does, and its first calls may return None.
    """

    def watch(self, node: ContainerNode) -> bool:
        """Return whether to call the other methods on this node. It is called first, and must not block."""
        ...

    def on_containers(self, pod: PodContainers) -> None:
        """Note all of a pod's containers, when their states or the stage have changed. It must not block."""
        ...

    async def before_removal(self, pod: PodContainers) -> None:
        """Read what is needed from containers that are about to be removed. It is cancelled after 30 s.

        It is also called for pods that were deleted while no agent ran, and again if a removal is repeated.
        """
        ...
