"""A reconcile loop without a fixed number of workers, which calls to a dead file server would use up."""

import asyncio

from windlass.client import WorkQueue
from windlass.client.queue_metrics import QUEUE_SECONDS, WORK_SECONDS
from windlass.client.reconcile import Reconcile, reconcile_loop, reconcile_once


async def reconcile_concurrently(queue: WorkQueue, reconcile: Reconcile, *, controller: str) -> None:
    """Reconcile each of the queue's keys in its own task, until cancelled. Otherwise like `reconcile_loop`."""
    waited = QUEUE_SECONDS.labels(controller)
    worked = WORK_SECONDS.labels(controller)

    async def work(key: str) -> None:
        try:
            with worked.time():
                await reconcile_once(queue, reconcile, key, controller)
        finally:
            queue.done(key)

    async with asyncio.TaskGroup() as group:
        group.create_task(reconcile_loop(queue, reconcile, controller=controller, workers=0))  # delays and metrics
        while True:
            key = await queue.get()
            waited.observe(queue.last_wait_seconds)
            group.create_task(work(key))
