"""Runs a node worker whenever a pod needs it."""

import asyncio
from contextlib import suppress

from windlass import Obj
from windlass.client import Informer
from windlass.plugin.node_workers import NodeWorker
from windlass_hostagent.eviction.manager import EvictionPolicy
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.manager import PodManager
from windlass_hostagent.workers.node import AgentNode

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

    def _on_pod(self, event_type: str, _old: Obj | None, new: Obj | None) -> None:
        self._node.changed.set()
        try:
            if event_type != "DELETED" and new is not None and self._worker.driver.is_needed(new):
                self._due.set()
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            self._worker.calls.failure("is_needed", f"{self._worker.name} raised {error!r}", error)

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
        retry_seconds = FIRST_RETRY_SECONDS
        while True:
            self._due.clear()
            try:
                await self._worker.driver.run(self._node)
            except (Exception, SystemExit) as error:  # noqa: BLE001 - a plugin may raise anything
                self._worker.calls.failure("run", f"{self._worker.name} raised {error!r}", error)
            else:
                return
            await self._node.clock.sleep(retry_seconds)
            retry_seconds = min(retry_seconds * 2, MAX_RETRY_SECONDS)
