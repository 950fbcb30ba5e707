"""The loop around every controller's `reconcile(key)`."""

import asyncio
import itertools
import time
from collections.abc import Awaitable, Callable
from functools import cache

from prometheus_client import Counter, Histogram

from windlass.aio import yield_to_loop
from windlass.aio.escapes import contained
from windlass.boundary.callbacks import guarded_reconcile
from windlass.client.queue_metrics import QUEUE_SECONDS, QUEUES, WORK_SECONDS
from windlass.client.workqueue import WorkQueue
from windlass.errors import ApiError, ConflictError
from windlass.logs import get_logger

RECONCILES = Counter("windlass_reconciles", "Reconciliations, by controller and result", ["controller", "result"])
RESULTS = ("ok", "conflict", "namespace_going", "error")
RECONCILE_SECONDS = Histogram("windlass_reconcile_seconds", "Duration of one reconciliation", ["controller"])
KEYS_PER_TURN = 4
"""How many keys a worker takes before it lets other tasks run: a reconcile with nothing to write never suspends."""
log = get_logger(__name__)

Reconcile = Callable[[str], Awaitable[float | None]]
"""Reconciles one key. Returns None, or the seconds after which to reconcile it again."""


async def reconcile_loop(queue: WorkQueue, reconcile: Reconcile, *, controller: str, workers: int = 4) -> None:
    """Reconcile the queue's keys until cancelled.

    If `reconcile` raises, the error is logged and the key is retried with back-off. A conflict only means that the
    cache is stale, so it does not count as a failure. A key whose namespace is terminating is not retried: its deletion
    enqueues it again.
    """
    # A series that first appears at 1 has no rate, so an alert would miss the first error.
    RECONCILE_SECONDS.labels(controller)
    for result in RESULTS:
        RECONCILES.labels(controller, result)
    reconcile = guarded_reconcile(f"{controller} reconcile", reconcile)
    with QUEUES.exporting(queue, controller):
        async with asyncio.TaskGroup() as group:
            group.create_task(queue.run())
            for _ in range(workers):
                group.create_task(work(queue, reconcile, controller))


async def work(
    queue: WorkQueue, reconcile: Reconcile, controller: str, is_needed: Callable[[], bool] = lambda: True
) -> None:
    """Be one of a queue's workers, until cancelled or until `is_needed` returns False between two keys."""
    waited = QUEUE_SECONDS.labels(controller)
    worked = WORK_SECONDS.labels(controller)
    for count in itertools.count(1):
        if not is_needed():
            return
        key = await queue.get()
        waited.observe(queue.last_wait_seconds)
        began = time.perf_counter()
        try:
            await reconcile_once(queue, reconcile, key, controller)
        finally:
            worked.observe(time.perf_counter() - began)
            queue.done(key)
        if not count % KEYS_PER_TURN:
            await yield_to_loop()


async def reconcile_once(queue: WorkQueue, reconcile: Reconcile, key: str, controller: str) -> None:
    """Reconcile one key, and requeue it if necessary. Raises only on cancellation."""
    try:
        with _duration_metric(controller).time(), contained():
            again = await reconcile(key)
    except ConflictError as error:
        RECONCILES.labels(controller, "conflict").inc()
        log.debug("reconcile_conflict", controller=controller, key=key, error=str(error))
        queue.retry(key)
    except ApiError as error:
        if error.namespace_is_going:
            RECONCILES.labels(controller, "namespace_going").inc()
            log.debug("reconcile_in_terminating_namespace", controller=controller, key=key, error=str(error))
            queue.forget(key)
            return
        _failed(queue, key, controller, error)
    except Exception as error:  # noqa: BLE001 - the top of the loop: one bad key must not stop the others
        _failed(queue, key, controller, error)
    else:
        _success_metric(controller).inc()
        queue.forget(key)
        if again is not None:
            queue.add_after(key, again)


@cache
def _duration_metric(controller: str) -> Histogram:
    """Return a controller's series. It is cached, because `labels` validates its arguments and takes a lock."""
    return RECONCILE_SECONDS.labels(controller)


@cache
def _success_metric(controller: str) -> Counter:
    return RECONCILES.labels(controller, "ok")


def _failed(queue: WorkQueue, key: str, controller: str, error: Exception) -> None:
    RECONCILES.labels(controller, "error").inc()
    wait = float(error.details.retry_after_seconds) if isinstance(error, ApiError) else 0.0
    delay = queue.retry(key, at_least_seconds=wait)
    unexpected = None if isinstance(error, ApiError) else error
    log.warning(
        "reconcile_failed", controller=controller, key=key, error=repr(error), retry_seconds=delay, exc_info=unexpected
    )
