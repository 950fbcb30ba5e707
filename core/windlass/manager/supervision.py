"""Runs each loop in its own task, and restarts it with back-off when it returns or raises."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping

from prometheus_client import Counter

from windlass.aio.escapes import in_own_task
from windlass.backoff import doubled
from windlass.clock import Clock
from windlass.logs import get_logger

BASE_SECONDS = 0.5
MAX_SECONDS = 60.0
SETTLED_SECONDS = 120.0
RESTARTS = Counter("windlass_restarts", "Restarts of the manager's background tasks", ["loop"])
log = get_logger(__name__)


async def supervise(loops: Mapping[str, Callable[[], Awaitable[None]]], clock: Clock) -> None:
    """Run all loops until cancelled. One that fails is logged, counted and restarted; the others continue."""
    async with asyncio.TaskGroup() as group:
        for name, start in loops.items():
            group.create_task(_keep_running(name, start, clock), name=name)


async def _keep_running(name: str, start: Callable[[], Awaitable[None]], clock: Clock) -> None:
    failures = 0
    while True:
        began = clock.monotonic()
        try:
            await in_own_task(start)
            log.error("loop_ended", loop=name)
        except Exception:  # isolation: whatever breaks one controller must not stop the others
            log.exception("loop_failed", loop=name)
        settled = clock.monotonic() - began > SETTLED_SECONDS
        failures = 0 if settled else failures + 1
        RESTARTS.labels(name).inc()
        await clock.sleep(doubled(BASE_SECONDS, times=failures, max_seconds=MAX_SECONDS))
