"""Group commit: one writer thread puts all waiting commits into one transaction.

The thread mostly gets the GIL when the event loop is idle, so its work before a group completes adds to the loop's
time. The commits of one loop iteration are therefore passed to it together, and checkpoints run afterwards.
"""

import asyncio
import queue
import sqlite3
import threading
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from windlass.errors import StoreUnavailableError, WindlassError
from windlass.logs import get_logger
from windlass.store.interface import Change
from windlass.store.sqlite.group import Operation, Outcome, Request
from windlass.store.sqlite.writer import Writer

GROUP = 256
GROUP_BYTES = 1 << 20
"""A group takes no further commit once its values have this size, which limits the WAL."""
QUEUE_BYTES = 16 << 20
"""Beyond this, a commit waits outside the queue, where cancelling it frees its value."""
FIRST_MAINTENANCE_SECONDS = 0.5
"""Leaves the start of the server alone."""
MAINTENANCE_SECONDS = 5.0
FAILED_MAINTENANCE_SECONDS = 60.0
log = get_logger(__name__)


@dataclass(slots=True)
class _Commit:
    operation: Request
    size_bytes: int
    future: asyncio.Future[int]


class Committer:
    """Commits operations in groups. `on_commit` is called on the loop with the changes of each group, in order.

    `maintains`: call `Writer.maintain` from time to time, between two groups.
    """

    def __init__(
        self, writer: Writer, on_commit: Callable[[Sequence[Change]], None], *, maintains: bool = False
    ) -> None:
        self.writer = writer
        self._loop = asyncio.get_running_loop()
        self._on_commit = on_commit
        self._pending: list[_Commit] = []
        self._queue: queue.SimpleQueue[_Commit | None] = queue.SimpleQueue()
        self._queued_bytes = 0
        self._has_capacity = asyncio.Event()
        self._is_closed = False
        self._maintenance_at = time.monotonic() + FIRST_MAINTENANCE_SECONDS if maintains else None
        self._thread = threading.Thread(target=self._work, name="sqlite-writer", daemon=True)
        self._thread.start()

    def commit(self, operation: Request) -> Awaitable[int]:
        """Run an operation in the next group.

        The result is its revision once it is durable, or 0 if it changes no key.
        """
        if self._queued_bytes >= QUEUE_BYTES:
            return self._commit_later(operation)
        if not self._pending:
            self._loop.call_soon(self._enqueue_pending)
        size_bytes = len(operation.value or b"") if isinstance(operation, Operation) else 0
        self._queued_bytes += size_bytes
        future: asyncio.Future[int] = self._loop.create_future()
        self._pending.append(_Commit(operation, size_bytes, future))
        return future

    async def close(self) -> None:
        """Finish what is queued and end the thread."""
        self._is_closed = True
        self._enqueue_pending()
        self._queue.put(None)
        await asyncio.to_thread(self._thread.join)
        await asyncio.sleep(0)  # a quick join does not yield, and the last results wait in the loop

    async def _commit_later(self, operation: Request) -> int:
        while self._queued_bytes >= QUEUE_BYTES:
            self._has_capacity.clear()
            await self._has_capacity.wait()
        if self._is_closed:
            raise StoreUnavailableError("the SQLite store is not open")
        return await self.commit(operation)

    def _enqueue_pending(self) -> None:
        for commit in self._pending:
            self._queue.put(commit)
        self._pending.clear()

    def _work(self) -> None:
        ended = False
        while not ended:
            self._maintain_if_due()
            ended = self._run_next_group()
        self.writer.close()

    def _run_next_group(self) -> bool:
        """Return whether the committer was closed."""
        group, ended = self._next_group()
        if group:
            outcomes = self.writer.run([commit.operation for commit in group])
            self._loop.call_soon_threadsafe(self._complete, group, outcomes)
            self.writer.checkpoint_if_due()
        return ended

    def _next_group(self) -> tuple[list[_Commit], bool]:
        group: list[_Commit] = []
        size_bytes = 0
        timeout = None if self._maintenance_at is None else max(self._maintenance_at - time.monotonic(), 0)
        while len(group) < GROUP and size_bytes < GROUP_BYTES:
            try:
                item = self._queue.get(block=not group, timeout=timeout)
            except queue.Empty:
                break
            if item is None:
                return group, True
            group.append(item)
            size_bytes += item.size_bytes
        return group, False

    def _maintain_if_due(self) -> None:
        if self._maintenance_at is None or time.monotonic() < self._maintenance_at:
            return
        try:
            delay = 0 if self.writer.maintain() else MAINTENANCE_SECONDS
        except (sqlite3.Error, OSError) as error:
            log.warning("sqlite_maintenance_failed", error=str(error))
            delay = FAILED_MAINTENANCE_SECONDS
        self._maintenance_at = time.monotonic() + delay

    def _complete(self, group: list[_Commit], outcomes: Sequence[Outcome]) -> None:
        self._on_commit([outcome for outcome in outcomes if isinstance(outcome, Change)])
        self._has_capacity.set()
        for commit, outcome in zip(group, outcomes, strict=True):
            self._queued_bytes -= commit.size_bytes
            if commit.future.done():
                continue
            if isinstance(outcome, WindlassError):
                commit.future.set_exception(outcome)
            else:
                commit.future.set_result(outcome.revision if outcome else 0)
