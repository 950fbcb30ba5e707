"""Gives the tasks to the workers. One thread runs the event loop; another unpickles, prints and runs callbacks."""

import asyncio
import itertools
import logging
import os
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any, Literal, NamedTuple

from windlass import WindlassError
from windlass.aio import first
from windlass_run.executor.hosts import Host, report
from windlass_run.executor.link import BrokenExecutorError, Link, WorkerLostError, settle

START_ATTEMPTS = 3
PAUSE_SECONDS = 30
RESULTS_THREAD = "windlass-results"


class Task(NamedTuple):
    """A packed call. Tasks run in the order of `number`. `losses` counts the attempts whose worker was lost."""

    number: int
    future: Future[Any]
    call: bytes
    losses: int


class Pool:
    """The state of an Executor. Any thread may call the public methods.

    It has no reference to the Executor, so that an unused one is garbage collected, which closes the pool.
    """

    def __init__(self, hosts: AbstractAsyncContextManager[list[Host]], initializer: bytes, retries: int) -> None:
        self._initializer = initializer
        self._retries = retries
        self.started = Future[None]()
        self.ended = Future[None]()
        self._failure = ""
        self._is_closed = False
        self._pid = os.getpid()  # a forked process lacks the threads
        self._lock = threading.RLock()  # the garbage collector may call `close` at any point
        self._unfinished: dict[Any, None] = {}  # the futures, oldest first
        self._waiting: asyncio.PriorityQueue[Task] = asyncio.PriorityQueue()
        self._running: dict[Host, Task] = {}
        self._states: dict[Host, Literal["starting", "ready", "failed"]] = {}
        self._results = ThreadPoolExecutor(1, RESULTS_THREAD)
        self._loop = asyncio.new_event_loop()
        self._must_end = asyncio.Event()
        self._numbers = itertools.count()
        threading.Thread(target=self._main, args=(hosts,), daemon=True).start()

    def add(self, future: Future[Any], call: bytes) -> None:
        """Queue a packed call, unless its future is done. Raises BrokenExecutorError, or RuntimeError after `close`."""
        if os.getpid() != self._pid:
            raise RuntimeError("cannot use an Executor in a forked process; create another one there")
        with self._lock:
            if self._failure:
                raise BrokenExecutorError(self._failure)
            if self._is_closed:
                raise RuntimeError("cannot schedule new futures after shutdown")
            if not future.done():
                self._unfinished[future] = None
                future.add_done_callback(self._forget)
                task = Task(next(self._numbers), future, call, losses=0)
                self._loop.call_soon_threadsafe(self._waiting.put_nowait, task)

    def close(self, *, cancel_futures: bool = False, failure: str = "") -> None:
        """End the workers when all tasks are done. With a `failure`, end them now, and fail the unfinished tasks."""
        with self._lock:
            self._failure = self._failure or failure
            self._is_closed = True
        if cancel_futures:
            futures = list(self._unfinished)
            ready_workers = list(self._states.values()).count("ready")
            for future in futures[ready_workers:]:  # the oldest ones run, or are about to
                future.cancel()
        self._forget(None)

    def wait(self, milestone: Future[None]) -> None:
        """Wait for `started` or `ended`, except in a callback. Before raising, as after Ctrl-C, end the workers."""
        try:
            if os.getpid() == self._pid and not threading.current_thread().name.startswith(RESULTS_THREAD):
                milestone.result()
        except BaseException:
            self.close(failure="the executor was interrupted")
            self.ended.result()
            raise

    def _forget(self, future: Future[Any] | None) -> None:
        self._unfinished.pop(future, None)
        if self._failure or (self._is_closed and not self._unfinished):
            with suppress(RuntimeError):  # the loop has ended
                self._loop.call_soon_threadsafe(self._must_end.set)

    def _main(self, hosts: AbstractAsyncContextManager[list[Host]]) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            try:
                runner.run(first(self._serve(hosts), self._must_end.wait()))
            except Exception as error:  # noqa: BLE001 - no future may be left waiting
                self.close(failure=f"the executor failed: {error!r}")
                self._results.submit(self.started.set_exception, error)
        while not self._waiting.empty():
            future = self._waiting.get_nowait().future
            if future.cancelled():
                future.set_running_or_notify_cancel()  # or `wait` would not return
        for future in list(self._unfinished):
            self._results.submit(future.set_exception, BrokenExecutorError(self._failure))  # unless its result is ahead
        self._results.shutdown()
        self.ended.set_result(None)

    async def _serve(self, opening: AbstractAsyncContextManager[list[Host]]) -> None:
        async with opening as hosts:
            self._states = dict.fromkeys(hosts, "starting")
            self._results.submit(self.started.set_result, None)
            await first(*map(self._keep_worker, hosts))

    async def _keep_worker(self, host: Host) -> None:
        """Run a worker, and after its loss another one as soon as there is a task for it."""
        failed_starts = 0
        while True:
            try:
                async with host.connect(self._results) as link:
                    await first(link.receive(), link.send_heartbeats(), self._work(host, link))
            except WorkerLostError as error:
                failed_starts = 0 if self._states[host] == "ready" else failed_starts + 1
                if failed_starts < START_ATTEMPTS:
                    self._states[host] = "starting"
                reason = await host.explain(str(error))
            except WindlassError as error:
                reason = str(error)
                failed_starts = START_ATTEMPTS
            if host in self._running:
                self._retry_or_fail(self._running.pop(host), f"the worker {host.name} was lost: {reason}")
            if failed_starts >= START_ATTEMPTS:
                await self._pause(host, reason)
            # Wait until there is a task, but leave it to whichever worker is ready first.
            self._waiting.put_nowait(await self._waiting.get())

    def _retry_or_fail(self, task: Task, reason: str) -> None:
        number, future, call, losses = task
        if losses < self._retries:
            report(f"{reason}; its task will run again")
            self._waiting.put_nowait(Task(number, future, call, losses + 1))
        else:
            self._results.submit(future.set_exception, WorkerLostError(f"{reason} (attempt {losses + 1})"))

    async def _pause(self, host: Host, reason: str) -> None:
        if "failed" not in self._states.values() and len(self._states) > 1:
            report(f"a worker cannot start: {reason}")
        self._states[host] = "failed"
        if set(self._states.values()) == {"failed"}:
            self.close(failure=f"no worker can start: {reason}")
        await asyncio.sleep(PAUSE_SECONDS)

    async def _work(self, host: Host, link: Link) -> None:
        initialized = Future[None]()
        settle(initialized, *await link.call(self._initializer))
        error = initialized.exception()
        if error is not None:
            logging.getLogger("concurrent.futures").critical("Exception in initializer:", exc_info=error)
            self.close(failure=f"the initializer failed: {error!r}")
            await asyncio.Future()  # until the pool ends
        self._states[host] = "ready"
        while True:
            task = await self._waiting.get()
            if task.losses or task.future.set_running_or_notify_cancel():  # a retried future is running already
                self._running[host] = task
                self._results.submit(settle, task.future, *await link.call(task.call))
                del self._running[host]
            del task  # an idle worker must not keep its arguments and its result alive
