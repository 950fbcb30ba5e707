"""Records an Event when the kernel kills a process in a container that goes on running, such as a server's worker.

The container's status shows nothing of that, and not every runtime reports it, so the cgroup's counter is polled.
"""

import asyncio
from collections.abc import Callable, Sequence

from windlass import Obj, RuntimeDriverError
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.stats.collector import HOUSEKEEPING_SECONDS, LIST_TIMEOUT_SECONDS
from windlass_hostagent.stats.counters import CounterReader

REASON = "ProcessOOMKilled"
MESSAGE = "The kernel has killed a process of the container for lack of memory"
log = get_logger(__name__)


class MemoryKills:
    """Watches the containers, which costs nothing until the kernel kills a process. `pods` returns this node's pods."""

    def __init__(
        self, context: AgentContext, pods: Callable[[], Sequence[Obj]], reader: CounterReader | None = None
    ) -> None:
        self._context = context
        self._pods = pods
        self._reader = reader or CounterReader()
        self._begun = context.clock.now().timestamp()
        self._counts: dict[str, int] = {}
        self._node_count: int | None = None

    async def run(self) -> None:
        """Poll until cancelled."""
        while True:
            await housekeeping(self._context.clock).sleep(HOUSEKEEPING_SECONDS)
            try:
                await self.poll()
            except (RuntimeDriverError, TimeoutError, OSError) as error:
                log.warning("memory_kills_not_read", error=str(error) or "no response")

    async def poll(self) -> None:
        """Report the kills since the last poll. Raises RuntimeDriverError, TimeoutError and OSError."""
        node_count = self._reader.node_oom_kills()
        pods = {pod["metadata"]["uid"]: pod for pod in self._pods()}
        if node_count == self._node_count or not pods:
            return
        async with asyncio.timeout(LIST_TIMEOUT_SECONDS):
            listed = await self._context.runtime.list_containers()
        self._node_count = None if node_count < 0 else node_count
        watched = [container for container in listed if container.pid and container.labels.get(LABEL_UID) in pods]
        if not watched:
            return
        counts = await asyncio.to_thread(
            lambda: {container.id: self._reader.oom_kills(container) for container in watched}
        )
        for container in watched:
            # Kills from before the agent's start may be long past.
            if counts[container.id] > self._counts.get(
                container.id, counts[container.id] if container.started_at < self._begun else 0
            ):
                self._context.event(pods[container.labels[LABEL_UID]], "Warning", REASON, MESSAGE, container.name)
        self._counts = counts
