"""The SQLite implementation of `Store`."""

import asyncio
import os
import sqlite3
from collections.abc import AsyncIterator, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TypeVar

from windlass.errors import CompactedError, CorruptStoreError, StoreUnavailableError, TooLargeError
from windlass.logs import get_logger
from windlass.store.encryption import ENCRYPTED, Cipher, UndecryptableError
from windlass.store.history import History
from windlass.store.interface import LARGEST_VALUE_BYTES, Change, Guard, Page, Progress, Stored
from windlass.store.sqlite import database
from windlass.store.sqlite.committer import Committer
from windlass.store.sqlite.encryption import cipher_of
from windlass.store.sqlite.file import check_present, describe_failure, open_database
from windlass.store.sqlite.file_watch import FileWatch
from windlass.store.sqlite.group import Compaction, Operation, Probe, RaiseRevision
from windlass.store.sqlite.reserve import open_for_allocation
from windlass.store.sqlite.writer import Writer

RECENT_CHANGES = 2_000
RECENT_BYTES = 8 << 20
"""How many changes stay in memory. A watch that is further behind reads from the file."""
READ_CHANGES = 1_000
READ_BYTES = 4 << 20
POLL_DELAYS_SECONDS = (0.001, 0.002, 0.004, 0.01, 0.02, 0.05)
"""The pauses between polls after a write to the WAL. A commit becomes visible only after its fsync."""
FALLBACK_POLL_SECONDS = 1.0
Row = TypeVar("Row", Stored, Change)
log = get_logger(__name__)


class SqliteStore:
    """A store in one file.

    `shared`: other processes commit to the file too. `verify`: check the structure of the whole file when opening it.
    `convert`: give a stored file the layout of a new one. `reserve`: keep space for a full disk, and
    shrink the file, as the API server does.
    """

    max_value_bytes = LARGEST_VALUE_BYTES

    def __init__(
        self, path: Path, *, shared: bool = False, verify: bool = True, convert: bool = False, reserve: bool = False
    ) -> None:
        self._path = path
        self._keeps_reserve = reserve
        self._descriptor: int | None = None
        self._open = partial(open_database, path, verify=verify, convert=convert)
        self._cipher = Cipher("")
        self._inode = 0
        self._corruption: CorruptStoreError | None = None
        self._shared = shared
        self._committer: Committer | None = None
        self._reader: sqlite3.Connection | None = None
        self._pool = ThreadPoolExecutor(1, "sqlite-reader")
        self._recent = History(RECENT_CHANGES, RECENT_BYTES)
        self._revision = 0
        self._changed = asyncio.Event()
        self._closed = False
        self._file_written = asyncio.Event()
        self._file_watch: FileWatch | None = None
        self._poller: asyncio.Task[None] | None = None

    @property
    def known_revision(self) -> int | None:
        """See `Store.known_revision`."""
        return None if self._shared or self._committer is None else self._revision

    @property
    def shortage(self) -> str:
        """See `KeepsReserve.shortage`."""
        if self._committer is None or not self._committer.writer.is_disk_full:
            return ""
        return f"the disk of {self._path} is full: the store uses its reserve, and will reject new objects first"

    async def start(self) -> None:
        """Open or create the file. Raises StoreUnavailableError."""
        if self._committer is not None:
            return
        self._reader = await self._in_thread(self._open)
        try:
            await self._start_on_reader()
        except BaseException:
            await self._close_reader()
            raise

    async def _start_on_reader(self) -> None:
        self._cipher = await self._read(lambda reader: cipher_of(reader, self._path) or Cipher(""))
        self._inode = self._path.stat().st_ino
        self._revision = await self._read(database.last_revision)
        self._recent.restart(self._revision)
        if self._keeps_reserve and self._descriptor is None:
            self._descriptor = open_for_allocation(self._path)
        writer = Writer(self._path, self._cipher, shared=self._shared, descriptor=self._descriptor)
        self._committer = Committer(writer, self._committed, maintains=self._keeps_reserve)
        if self._shared:
            self._file_watch = FileWatch(self._path.with_name(f"{self._path.name}-wal"), self._file_written.set)
            self._poller = asyncio.create_task(self._follow_other_writers())

    async def close(self) -> None:
        """Finish commits, end watches, close the file."""
        self._closed = True
        self._wake()
        if self._file_watch is not None and self._poller is not None:
            self._file_watch.close()
            self._poller.cancel()
            await asyncio.wait((self._poller,))
        if self._committer is not None:
            committer = self._committer
            self._committer = None
            await committer.close()
        await self._close_reader()
        if self._descriptor is not None:
            os.close(self._descriptor)
            self._descriptor = None
        self._pool.shutdown()

    async def _close_reader(self) -> None:
        if self._reader is not None:
            reader = self._reader
            self._reader = None
            await self._in_thread(reader.close)

    async def create(self, key: str, value: bytes, *, guard: Guard | None = None) -> int:
        """See `Store.create`."""
        return await self._started().commit(Operation(key, self._encrypted(key, value), guard=guard))

    async def update(self, key: str, value: bytes, *, revision: int, guard: Guard | None = None) -> int:
        """See `Store.update`."""
        # No key is ever at revision 0, which would create one.
        return await self._started().commit(Operation(key, self._encrypted(key, value), revision or -1, guard))

    async def delete(self, key: str, *, revision: int, guard: Guard | None = None) -> int:
        """See `Store.delete`."""
        return await self._started().commit(Operation(key, None, revision or -1, guard))

    async def get(self, key: str) -> Stored | None:
        """See `Store.get`."""
        stored = await self._read(lambda reader: database.read_one(reader, key))
        return stored and self._decrypted(stored)

    async def list(self, prefix: str, *, limit: int = 0, after: str = "") -> Page:
        """See `Store.list`."""
        items, revision, more = await self._read(lambda reader: database.read_page(reader, prefix, after, limit))
        return Page([self._decrypted(item) for item in items], revision, more)

    async def watch(self, since: int) -> AsyncIterator[Change | Progress]:
        """See `Store.watch`."""
        position = since
        if since > await self.barrier():
            raise CompactedError(f"revision {since} is ahead of the store: was it restored from a backup?")
        while not self._closed:
            changed = self._changed
            for change in await self._changes_after(position):
                yield change
                position = change.revision
            if position >= self._revision:
                yield Progress(position)
                await changed.wait()

    async def barrier(self) -> int:
        """See `Store.barrier`."""
        if self._shared:
            await self._poll()
        return self._revision

    async def compact(self, keep: int) -> None:
        """See `Store.compact`."""
        await self._started().commit(Compaction(keep))
        self._recent.trim(keep)

    async def advance(self, revision: int) -> None:
        """See `Store.advance`."""
        await self._started().commit(RaiseRevision(revision))
        if revision > self._revision:
            self._recent.restart(revision)
            self._revision = revision
            self._wake()

    async def ping(self) -> None:
        """See `Store.ping`. After a failed commit it fails until a write succeeds, and for good after corruption.

        A full disk does not fail it while deletions succeed, because clients need a ready server for those.
        """
        committer = self._started()
        writer = committer.writer
        if isinstance(writer.failure, CorruptStoreError):
            self._corruption = writer.failure
        if self._corruption is not None:
            raise CorruptStoreError(str(self._corruption))
        await self._in_thread(lambda: check_present(self._path, self._inode))
        failure = writer.failure
        if failure is not None:
            await committer.commit(Probe())
            if writer.failure is failure:
                writer.failure = None
        await self._read(database.last_revision)

    def _started(self) -> Committer:
        if self._committer is None:
            raise StoreUnavailableError("the SQLite store is not open")
        return self._committer

    async def _in_thread[T](self, call: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(self._pool, call)

    async def _read[T](self, query: Callable[[sqlite3.Connection], T]) -> T:
        reader = self._reader
        if reader is None:
            raise StoreUnavailableError("the SQLite store is not open")
        try:
            return await self._in_thread(lambda: query(reader))
        except sqlite3.Error as error:
            failure = describe_failure(self._path, "read", error)
            if isinstance(failure, CorruptStoreError):
                self._corruption = failure
            raise failure from error

    def _committed(self, changes: Sequence[Change]) -> None:
        """Record this process's commits.

        If another process committed in between, `_poll` reads them all from the table.
        """
        for change in changes:
            if change.revision == self._revision + 1:
                self._append(change)
        if changes:
            self._wake()

    def _append(self, change: Change) -> None:
        self._recent.append(self._decrypted(change))
        self._revision = change.revision

    async def _changes_after(self, position: int) -> Sequence[Change]:
        if position >= self._recent.start:
            return self._recent.after(position)
        found, compacted = await self._read_changes(position)
        if position < compacted:
            raise CompactedError(f"revision {position} has been compacted: history begins after revision {compacted}")
        return [self._decrypted(change) for change in found]

    async def _read_changes(self, since: int) -> tuple[Sequence[Change], int]:
        return await self._read(lambda reader: database.read_history(reader, since, READ_CHANGES, READ_BYTES))

    async def _follow_other_writers(self) -> None:
        """Poll after every write to the WAL by any process, and periodically in case no notification arrives."""
        while True:
            delays: Sequence[float] = POLL_DELAYS_SECONDS
            try:
                async with asyncio.timeout(FALLBACK_POLL_SECONDS):
                    await self._file_written.wait()
            except TimeoutError:
                delays = (0.0,)
            self._file_written.clear()
            try:
                for pause in delays:
                    await self._poll()
                    await asyncio.sleep(pause)
            except StoreUnavailableError as error:
                log.warning("sqlite_cannot_look_for_commits", reason=str(error))

    async def _poll(self) -> None:
        """Read all changes that other processes have committed."""
        while True:
            found, compacted = await self._read_changes(self._revision)
            if compacted > self._revision:  # they were faster than this process, whose watches must not skip the gap
                self._recent.restart(compacted)
                self._revision = compacted
                self._wake()
            for change in found:
                if change.revision > self._revision:
                    self._append(change)
            if found:
                self._wake()
            if len(found) < READ_CHANGES and sum(len(change.value) for change in found) < READ_BYTES:
                return

    def _wake(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()

    def _encrypted(self, key: str, value: bytes) -> bytes:
        if len(value) > LARGEST_VALUE_BYTES:
            raise TooLargeError(f"a value of {len(value)} bytes exceeds the store's limit of {LARGEST_VALUE_BYTES}")
        return self._cipher.encrypt(key, value)

    def _decrypted(self, row: Row) -> Row:
        """Leave a damaged value as it is. The watch cache reports it, like any other that is not JSON."""
        if row.value.startswith(ENCRYPTED):
            with suppress(UndecryptableError):
                return row._replace(value=self._cipher.decrypt(row.key, row.value))
        return row
