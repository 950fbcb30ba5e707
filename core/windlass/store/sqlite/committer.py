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
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path

from windlass.errors import StoreUnavailableError, WindlassError
from windlass.logs import get_logger
from windlass.store.interface import Change
from windlass.store.sqlite.database import connect, last_revision
from windlass.store.sqlite.file import describe_failure, write_lock
from windlass.store.sqlite.group import Group, Outcome, Request, compact

GROUP = 256
CHECKPOINT_BYTES = 512 * 1024
"""A checkpoint runs after this many bytes of values. It takes a few milliseconds, while the loop sends responses."""
COMPACT_EVERY = 20_000
KEEP_CHANGES = 50_000
KEEP_SECONDS = 300.0
"""Changes stay for one to two such periods, unless there are too many.

Otherwise a quiet cluster's file grows for days.
"""
log = get_logger(__name__)


@dataclass(slots=True)
class _Commit:
    operation: Request
    future: "asyncio.Future[int]"


class Committer:
    """Commits operations in groups. `on_commit` is called on the loop with the changes of each group, in order.

    `shared` means that other processes write too. Each transaction then holds `write_lock`, and checkpoints are left to
    COMMIT.
    """

    def __init__(self, path: Path, on_commit: Callable[[Sequence[Change]], None], *, shared: bool) -> None:
        self._path = path
        self._connection = connect(path)
        self.failure: StoreUnavailableError | None = None
        """Why the latest failed transaction failed. The store clears it."""
        self._loop = asyncio.get_running_loop()
        self._on_commit = on_commit
        self._shared = shared
        self._pending: list[_Commit] = []
        self._queue: queue.SimpleQueue[_Commit | None] = queue.SimpleQueue()
        self._since_compaction = 0
        self._period = (time.monotonic(), last_revision(self._connection))
        """When the current period began, and the revision at that time."""
        self._bytes_since_checkpoint = 0
        self._thread = threading.Thread(target=self._work, name="sqlite-writer", daemon=True)
        self._thread.start()

    def commit(self, operation: Request) -> Awaitable[int]:
        """Run an operation in the next group.

        The result is its revision once it is durable, or 0 if it changes no key.
        """
        if not self._pending:
            self._loop.call_soon(self._enqueue_pending)
        future: asyncio.Future[int] = self._loop.create_future()
        self._pending.append(_Commit(operation, future))
        return future

    async def close(self) -> None:
        """Finish what is queued and end the thread."""
        self._enqueue_pending()
        self._queue.put(None)
        await asyncio.to_thread(self._thread.join)

    def _enqueue_pending(self) -> None:
        for commit in self._pending:
            self._queue.put(commit)
        self._pending.clear()

    def _work(self) -> None:
        ended = False
        while not ended:
            group, ended = self._next_group()
            if group:
                outcomes = self._run(group)
                self._loop.call_soon_threadsafe(self._complete, group, outcomes)
                self._checkpoint_if_due(outcomes)
        self._connection.close()

    def _next_group(self) -> tuple[list[_Commit], bool]:
        group: list[_Commit] = []
        while len(group) < GROUP:
            try:
                item = self._queue.get(block=not group)
            except queue.Empty:
                break
            if item is None:
                return group, True
            group.append(item)
        return group, False

    def _run(self, group: list[_Commit]) -> Sequence[Outcome]:
        """Run a group in one transaction, and return the outcome of each operation."""
        try:
            with write_lock(self._path) if self._shared else nullcontext():
                return self._transact(group)
        except (sqlite3.Error, OSError) as error:
            log.warning("sqlite_commit_failed", error=str(error), commits=len(group))
            failure = self.failure = describe_failure(self._path, "commit to", error)
            return [failure] * len(group)

    def _transact(self, group: list[_Commit]) -> Sequence[Outcome]:
        try:
            self._connection.execute("BEGIN IMMEDIATE")
            outcomes = Group(self._connection, [commit.operation for commit in group]).apply()
            self._compact_if_due(len(group))
            self._connection.execute("COMMIT")
        except sqlite3.Error:
            with suppress(sqlite3.Error):  # after most I/O errors SQLite has rolled back already
                self._connection.execute("ROLLBACK")
            raise
        return outcomes

    def _compact_if_due(self, commits: int) -> None:
        self._since_compaction += commits
        if self._since_compaction >= COMPACT_EVERY:
            compact(self._connection, KEEP_CHANGES)
            self._since_compaction = 0
        began, first = self._period
        if time.monotonic() - began >= KEEP_SECONDS:
            last = last_revision(self._connection)
            compact(self._connection, last - first)
            self._period = (time.monotonic(), last)

    def _checkpoint_if_due(self, outcomes: Sequence[Outcome]) -> None:
        self._bytes_since_checkpoint += sum(len(outcome.value) for outcome in outcomes if isinstance(outcome, Change))
        if self._shared or self._bytes_since_checkpoint < CHECKPOINT_BYTES:
            return
        self._bytes_since_checkpoint = 0
        try:
            self._connection.executescript("PRAGMA wal_checkpoint(PASSIVE)")
        except sqlite3.Error as error:
            log.warning("sqlite_checkpoint_failed", error=str(error))  # the WAL still has the data

    def _complete(self, group: list[_Commit], outcomes: Sequence[Outcome]) -> None:
        self._on_commit([outcome for outcome in outcomes if isinstance(outcome, Change)])
        for commit, outcome in zip(group, outcomes, strict=True):
            if commit.future.done():
                continue
            if isinstance(outcome, WindlassError):
                commit.future.set_exception(outcome)
            else:
                commit.future.set_result(outcome.revision if outcome else 0)
