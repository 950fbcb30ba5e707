"""The controller in the manager. Without a target, it only watches for one."""

import asyncio

from windlass import ControllerContext
from windlass_notify.jobs import JobEnds
from windlass_notify.monitor import Monitor
from windlass_notify.names import TARGETS
from windlass_notify.target_worker import TargetWorker


class Notifier:
    """Runs a task for each target, so that one that is down delays no other, and the tasks that fill their outboxes."""

    def __init__(self, context: ControllerContext) -> None:
        self._context = context
        self._targets = context.informers.informer(TARGETS)
        self._monitor = Monitor(context, self._targets)
        self._job_ends = JobEnds(context, self._targets)
        self._workers: dict[str, tuple[TargetWorker, asyncio.Task[None]]] = {}
        self._sources: list[asyncio.Task[None]] = []

    async def run(self) -> None:
        """Run until cancelled."""
        changed = asyncio.Event()
        stop = self._targets.on_event(lambda *_: changed.set(), replay=True)
        try:
            async with asyncio.TaskGroup() as group:
                while await changed.wait():
                    changed.clear()
                    self._sync(group)
        finally:
            stop()

    def _sync(self, group: asyncio.TaskGroup) -> None:
        names = {target["metadata"]["uid"]: target["metadata"]["name"] for target in self._targets.list()}
        for uid in self._workers.keys() - names.keys():
            self._workers.pop(uid)[1].cancel()
        for uid in names.keys() - self._workers.keys():
            worker = TargetWorker(self._context, names[uid], lambda: self._monitor.is_blind)
            self._workers[uid] = worker, group.create_task(worker.run())
        for worker, _task in self._workers.values():
            worker.changed.set()
        if names and not self._sources:
            self._sources = [group.create_task(self._monitor.run()), group.create_task(self._job_ends.run())]
        while self._sources and not names:
            self._sources.pop().cancel()
