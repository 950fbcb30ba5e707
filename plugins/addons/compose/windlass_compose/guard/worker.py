"""The node worker. Every agent builds it, so it imports the guard only when the node has a project."""

from typing import TYPE_CHECKING

from windlass import NodeContext, Obj, ObjView
from windlass_compose.guard.mounts import writes_data
from windlass_compose.guard.requests import namespaces_of

if TYPE_CHECKING:
    from windlass_compose.guard.node import NodeGuard
    from windlass_hostlib.workers import GuardedNode


class GuardWorker:
    """A `NodeWorker` that is `StartChecking`, `NodeWatching` and `Purging`."""

    def __init__(self, context: NodeContext) -> None:
        self._state_dir = context.state_dir
        self._guard: NodeGuard | None = None

    def is_needed(self, pod: ObjView) -> bool:
        """Return whether a pod could have a second writer."""
        return writes_data(pod)

    def is_needed_on(self, node: ObjView) -> bool:
        """Return whether the node has or needs holds."""
        return bool(namespaces_of(node))

    async def run(self, node: GuardedNode) -> None:
        """Keep the holds and report other writers, until the node has no project."""
        if node.docker_endpoint:
            await self._guard_of(node).run()

    async def check_start(self, node: GuardedNode, pod: Obj, container: Obj) -> str:
        """Return why a container must wait, or ''."""
        return await self._guard_of(node).check_start(pod, container) if node.docker_endpoint else ""

    async def purge(self) -> None:
        """Remove the holds."""
        from windlass_compose.guard.holds import purge  # noqa: PLC0415

        await purge(self._state_dir)

    def _guard_of(self, node: GuardedNode) -> NodeGuard:
        from windlass_compose.guard.node import NodeGuard  # noqa: PLC0415

        if self._guard is None:
            self._guard = NodeGuard(node, self._state_dir)
        return self._guard
