"""The node worker `history`. It imports the rest once the node has a pod or an archive."""

from collections.abc import Sequence
from functools import cached_property
from typing import TYPE_CHECKING

from windlass import NodeContext, ObjView
from windlass.errors import NotFoundError
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.node_workers import WorkerNode
from windlass_hostlib.workers import ContainerNode, PodContainers, WorkerRequest, WorkerResponse

if TYPE_CHECKING:
    from windlass_history.node.collector import Collector


class HistoryWorker:
    """Keeps the logs of this node's pods, and reports their usage."""

    polls_sampled_usage = True

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._node: ContainerNode | None = None

    @cached_property
    def _collector(self) -> Collector:
        from windlass_history.node.archive import Archive  # noqa: PLC0415
        from windlass_history.node.collector import Collector  # noqa: PLC0415

        if self._node is None:
            raise NotFoundError("this node keeps no history")
        config = self._context.config
        archive = Archive(self._context.state_dir, self._node.clock, config["max_log_bytes"], config["max_log_days"])
        return Collector(self._node, archive)

    def watch(self, node: ContainerNode) -> bool:
        """Follow the containers of a real node."""
        if not node.is_simulated or self._context.config["on_simulated_nodes"]:
            self._node = node
        return self._node is not None

    def is_needed(self, pod: ObjView) -> bool:  # noqa: ARG002
        """Return True for every pod."""
        return self._node is not None

    async def run(self, node: WorkerNode) -> None:
        """Copy, measure and report until cancelled."""
        if self._node is not None:
            await self._collector.run(node)

    def on_containers(self, pod: PodContainers) -> None:
        """Note a change of a pod's containers."""
        self._collector.note(pod)

    async def before_removal(self, pod: PodContainers) -> None:
        """Copy and measure what is about to be removed."""
        await self._collector.before_removal(pod)

    async def free_disk(self) -> bool:
        """Give up logs, as far as the disk needs it."""
        return self._node is not None and await self._collector.free_disk()

    async def degradations(self) -> Sequence[Degradation]:
        """Report an archive that cannot be written."""
        is_loaded = "_collector" in vars(self)
        failure = self._collector.recent_failure() if is_loaded else ""
        message = f"The history cannot keep the logs and the usage of pods: {failure}. Check the node's disk."
        return [Degradation(DegradedCondition.STORAGE, "HistoryNotStored", message)] if failure else []

    async def serve(self, request: WorkerRequest) -> WorkerResponse:
        """Read or erase logs."""
        from windlass_history.node.routes import serve  # noqa: PLC0415

        return await serve(self._collector, request)
