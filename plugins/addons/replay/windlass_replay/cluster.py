"""The production scheduler on the in-memory API and virtual time."""

import asyncio
import gc
import math
import threading
from collections.abc import AsyncIterator, Iterable, Iterator, MutableMapping
from contextlib import asynccontextmanager, contextmanager
from typing import Any

import structlog

from windlass import Obj
from windlass.apis.resources import PODS
from windlass.client import Client, InformerFactory
from windlass.errors import PluginError
from windlass.plugin.traces import TraceTask
from windlass_replay.api import InformerClient, MemoryApi
from windlass_replay.policies import Policy
from windlass_replay.traces.objects import pod_object
from windlass_replay.virtual_time import StoppedClock, VirtualClock, VirtualLoop
from windlass_scheduler.offline import OfflineScheduler

START_SECONDS = 600.0
"""How long the plugins' `start` may take in virtual time."""
GC_THRESHOLDS = (50_000, 50, 100)


@contextmanager
def _logged_errors() -> Iterator[list[str]]:
    """Collect the errors that this thread logs, and drop its other messages.

    The scheduler and the informers log a plugin's failure and continue. A replay that did so would measure a policy
    other than the one that it names.
    """
    errors: list[str] = []
    thread = threading.current_thread()

    def collect(_logger: Any, method: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
        if threading.current_thread() is not thread:
            return event
        if method in {"error", "exception", "critical"} and not errors:
            errors.append(_describe(event))
        raise structlog.DropEvent

    processors = structlog.get_config()["processors"]
    structlog.configure(processors=[collect, *processors])
    try:
        yield errors
    finally:
        structlog.configure(processors=processors)


@contextmanager
def _seldom_collecting() -> Iterator[None]:
    """Collect garbage less often. A replay has no latency to keep, and each full collection visits the whole trace."""
    thresholds = gc.get_threshold()
    gc.set_threshold(*GC_THRESHOLDS)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)


def _describe(event: MutableMapping[str, Any]) -> str:
    """Return a log message with its values and its traceback."""
    structlog.processors.format_exc_info(None, "", event)
    message = event.pop("event")
    traceback = event.pop("exception", "")
    values = "".join(f", {key}: {value}" for key, value in event.items())
    return f"{message}{values}\n{traceback}".strip()


class Cluster:
    """An API and a scheduler. Create it on a VirtualLoop, and use it inside `running`."""

    def __init__(self, policy: Policy, seed: int) -> None:
        loop = asyncio.get_running_loop()
        assert isinstance(loop, VirtualLoop)
        self._loop = loop
        self.clock = VirtualClock(loop)
        self.api = MemoryApi(self.clock)
        self.api.observe(PODS, self._on_pod)
        client = Client(self.api)
        self._informers = InformerFactory(InformerClient(self.api), StoppedClock(loop), fail_fast=True)
        config = {**policy.config, "seed": seed}
        self._scheduler = OfflineScheduler(client, self._informers, self.clock, policy.registrations, config)
        self._tasks: list[asyncio.Task[None]] = []
        self._errors: list[str] = []
        self._next_timer = math.inf
        self._changed_at = -math.inf

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Start the scheduler and its plugins, and stop them afterwards."""
        with _logged_errors() as self._errors, _seldom_collecting():
            self._loop.set_exception_handler(self._on_unhandled)
            self._tasks = [asyncio.create_task(self._informers.run()), asyncio.create_task(self._scheduler.run())]
            try:
                await self.settle()
                while not self._scheduler.has_started:
                    if not await self.advance(START_SECONDS):
                        raise PluginError("the `start` of a scheduler plugin waits for something that a replay lacks")
                yield
            finally:
                for task in self._tasks:
                    task.cancel()
                await asyncio.gather(*self._tasks, return_exceptions=True)

    def expect(self, tasks: Iterable[TraceTask]) -> None:
        """Give the trace's tasks to the plugins that accept them, ordered by size, which hides when they arrive."""
        by_size = sorted(tasks, key=lambda task: (task.gpus, task.gpu_thousandths, task.cpu_millis, task.memory_bytes))
        self._scheduler.expect(pod_object(task, f"expected-{number}") for number, task in enumerate(by_size))

    async def settle(self) -> None:
        """Let the scheduler do all that it can at the current time. Raises PluginError if anything has failed."""
        self._next_timer = await self._loop.idle()
        if self._errors:
            raise PluginError(self._errors[0])
        for task in self._tasks:
            error = task.exception() if task.done() else None
            while isinstance(error, BaseExceptionGroup):
                error = error.exceptions[0]
            if error is not None:
                raise PluginError(f"the scheduler stopped: {error}") from error

    async def advance(self, limit: float) -> bool:
        """Move time to the scheduler's next timer and settle, or else to `limit`. Return whether there was a timer."""
        next_flush = self._scheduler.next_flush(self._changed_at)
        self._loop.seconds = min(limit, next_flush, self._next_timer)
        if self._loop.seconds == limit:
            return False
        if self._loop.seconds == next_flush:
            await self._scheduler.flush()
        await self.settle()
        return True

    def is_undecided(self, uids: Iterable[str]) -> bool:
        """Return whether one of these pods is neither bound nor unschedulable."""
        return self._scheduler.is_undecided(uids)

    def _on_unhandled(self, _loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        self._errors.append(_describe({"event": context["message"], "exc_info": context.get("exception")}))

    def _on_pod(self, old: Obj | None, new: Obj | None) -> None:
        if (new or old or {})["spec"].get("nodeName"):
            self._changed_at = self._loop.seconds
