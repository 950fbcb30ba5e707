"""How a worker guards the data of pods: it delays their starts, acts without a pod, and leaves nothing at a purge."""

from typing import Protocol, runtime_checkable

from windlass import Obj, ObjView
from windlass.plugin.node_workers import WorkerNode


class GuardedNode(WorkerNode, Protocol):
    """The `WorkerNode` that the agent passes to workers, with what a guard needs."""

    docker_endpoint: str
    """Where this machine's Docker daemon is, if it has one, whatever the runtime. It is '' on a hollow node."""

    def volume_path(self, pod: ObjView, volume: str) -> str:
        """Return the path on the node of an entry of a pod's `volumes`, or '' while it is not published."""
        ...

    def warn(self, pod: Obj, reason: str, message: str) -> None:
        """Record a Warning Event about a pod."""
        ...


@runtime_checkable
class StartChecking(Protocol):
    """Optional for a node worker that can keep a container from starting."""

    async def check_start(self, node: GuardedNode, pod: Obj, container: Obj) -> str:
        """Return why a container must wait and how to end that, or ''. Its volumes are published.

        The agent calls it before every start in a pod that needs the worker, and again every few seconds while the
        container waits. The container also waits if this raises, or takes over 30 seconds.
        """
        ...


@runtime_checkable
class NodeWatching(Protocol):
    """Optional for a node worker that can have work without a pod."""

    def is_needed_on(self, node: ObjView) -> bool:
        """Return whether the Node object gives the worker something to do. Called when the agent has read it."""
        ...


@runtime_checkable
class Purging(Protocol):
    """Optional for a node worker that creates things outside its `state_dir` which outlast `windlass down`."""

    async def purge(self) -> None:
        """Remove them. `windlass down --purge` calls it if `state_dir` exists, and prints an error as a warning."""
        ...
