"""Halts the pods of a running agent."""

import asyncio
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from windlass import Obj
from windlass.apimachinery.meta import is_terminal
from windlass.plugin.interfaces.volume import NodeVolumeDriver
from windlass_hostagent.cleanup import brokered_pods, interrupt_hung_volumes
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.manager import PodManager
from windlass_hostagent.shutdown.order import Report, longest_grace, stop_together, turns


class NodeHalt:
    """Stops the node's pods for a command or a shutdown, which may overlap."""

    def __init__(self, context: AgentContext, pods: PodManager, volumes: Mapping[str, NodeVolumeDriver]) -> None:
        self._context = context
        self._pods = pods
        self._volumes = volumes
        self._holders = 0

    @contextmanager
    def holding(self) -> Iterator[None]:
        """Start no new pod during the block. Halted pods start again after the last such block."""
        self._holders += 1
        self._pods.halt_new_pods()
        try:
            yield
        except Exception:  # not a cancellation: an agent that exits must not start its pods
            self._release()
            raise
        self._release()

    def _release(self) -> None:
        self._holders -= 1
        if not self._holders:
            self._pods.resume()

    async def stop_pods(self, longest_seconds: float, report: Report, *, cleans_up: bool = False) -> None:
        """Stop the pods, each within its own grace period and `longest_seconds`. Call it while `holding`.

        With `cleans_up`, a node with brokered volumes stops only their pods: the cleanup needs any of the others to
        unpublish the volumes.
        """

        async def stop(pod: Obj) -> None:
            for warning in await self._pods.halt(pod["metadata"]["uid"], longest_seconds):
                report(warning)

        if cleans_up:
            for warning in await interrupt_hung_volumes(self._context.data_dir, self._volumes):
                report(warning)
        brokered = await self._brokered()
        pods = self._live_pods()
        if cleans_up and brokered:
            pods = [pod for pod in pods if pod["metadata"]["uid"] in brokered]
        for turn in turns(pods, brokered):
            await stop_together(turn, stop, longest_seconds, self._context.clock, report)

    async def needed_seconds(self) -> float:
        """Return the time that the pods' grace periods allow a halt to take."""
        return sum(map(longest_grace, turns(self._live_pods(), await self._brokered())))

    def _live_pods(self) -> list[Obj]:
        return [pod for pod in self._pods.pods() if not is_terminal(pod)]

    async def _brokered(self) -> set[str]:
        if not self._volumes:
            return set()
        return await asyncio.to_thread(brokered_pods, self._context.data_dir, self._volumes)
