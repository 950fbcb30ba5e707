"""Runs a node worker whenever a pod needs it."""

import asyncio
from contextlib import suppress
from functools import partial

from windlass import Obj
from windlass.aio.escapes import in_own_task
from windlass.backoff import Backoff
from windlass.boundary.calls import PluginCallError
from windlass.client import Informer
from windlass.plugin.node_workers import NodeWorker
from windlass_hostagent.eviction.manager import EvictionPolicy
from windlass_hostagent.extensions import ANY_ERROR, Extension
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.manager import PodManager
from windlass_hostagent.pods.watching.watchers import contained
from windlass_hostagent.worker_calls import call
from windlass_hostagent.workers.node import AgentNode
from windlass_hostlib.workers import NodeWatching, StartChecking

FIRST_RETRY_SECONDS = 1.0
MAX_RETRY_SECONDS = 60.0


class WorkerRunner:
    """Isolates one worker's failures from the agent. Create it before the informer runs."""

    def __init__(
        self,
        worker: Extension[NodeWorker],
        context: AgentContext,
        informer: Informer,
        pods: PodManager,
        eviction: EvictionPolicy,
    ) -> None:
        self._worker = worker
        self._state_dir = context.data_dir / worker.name
        self._adopted = pods.adopted
        self._node = AgentNode(context, informer, pods.pods, [*eviction.hard, *eviction.soft])
        self._due = asyncio.Event()
        informer.on_event(self._on_pod)
        if context.volumes is not None:
            context.volumes.on_claim_published.append(self._node.changed.set)
        if isinstance(worker.driver, StartChecking):
            context.start_checks.append(self._check_start)
        if isinstance(worker.driver, NodeWatching):
            context.on_node.append(self._on_node)
            if context.node is not None:
                self._on_node(context.node)

    async def _check_start(self, pod: Obj, container: Obj) -> str:
        # If `is_needed` fails, the check still decides: it may guard this pod's data.
        if call(self._worker, "is_needed", pod) is False:
            return ""
        message = await contained(self._worker, "check_start", self._node, pod, container)
        if isinstance(message, str):
            return message
        if message is not None:
            self._worker.calls.record("check_start", f"check_start returned {type(message).__name__}, not str")
        return f"the check by {self._worker.title} failed; see the agent's log"

    def _on_node(self, node: Obj) -> None:
        if call(self._worker, "is_needed_on", node):
            self._due.set()

    def _on_pod(self, event_type: str, _old: Obj | None, new: Obj | None) -> None:
        self._node.changed.set()
        if event_type != "DELETED" and new is not None and call(self._worker, "is_needed", new):
            self._due.set()

    async def run(self) -> None:
        """Run until cancelled."""
        await self._adopted.wait()
        with suppress(OSError):
            if any(self._state_dir.iterdir()):
                self._due.set()
        while True:
            await self._due.wait()
            await self._run_until_success()

    async def _run_until_success(self) -> None:
        backoff = Backoff(FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS)
        while True:
            self._due.clear()
            with suppress(PluginCallError), self._worker.calls.guard("run", ANY_ERROR):
                await in_own_task(partial(self._worker.driver.run, self._node))
                return
            await self._node.clock.sleep(backoff.next_seconds())
