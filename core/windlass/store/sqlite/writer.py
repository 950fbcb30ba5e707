"""The transactions of the writer thread, and what keeps the files small between them.

Normally a group is one transaction. While the disk is full, each write has its own, which is rolled back if it leaves
too little of the reserve for more urgent writes.
"""

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from pathlib import Path

from windlass.errors import StoreFullError, StoreUnavailableError
from windlass.logs import get_logger
from windlass.store.encryption import Cipher, UndecryptableError
from windlass.store.interface import Change
from windlass.store.sqlite import compaction, database
from windlass.store.sqlite.file import describe_failure, write_lock
from windlass.store.sqlite.group import Group, Operation, Outcome, Request
from windlass.store.sqlite.reserve import Reserve
from windlass.store.sqlite.shrinking import shrink_if_sparse
from windlass.store.urgency import Urgency, urgency_of

CHECKPOINT_BYTES = 512 * 1024
"""A checkpoint runs after this many bytes of values. It takes a few milliseconds, while the loop sends responses."""
MIN_CHANGE_BYTES = 768
"""What a smaller value counts as, because it writes whole pages all the same."""
KEEP_BYTES_WHEN_FULL = 128 << 10
log = get_logger(__name__)


class _TooLittleLeftError(Exception):
    """A write would use space that more urgent ones need."""


class Writer:
    """Owns the writing connection. All methods block.

    `shared` means that other processes write too. Each transaction then holds `write_lock`, and checkpoints are left to
    COMMIT. With a `descriptor` of the file (`open_for_allocation`), it keeps a reserve.
    """

    def __init__(self, path: Path, cipher: Cipher, *, shared: bool, descriptor: int | None = None) -> None:
        self._path = path
        self._cipher = cipher
        self._shared = shared
        self._connection = database.connect(path)
        self._reserve = None if descriptor is None else Reserve(self._connection, path, descriptor)
        if self._reserve is not None and not shared:
            self._connection.execute("PRAGMA wal_autocheckpoint = 0")  # the reserve must know of every checkpoint
        self._is_extended = False
        """Whether the reserve has extended the file since the last checkpoint."""
        self.failure: StoreUnavailableError | None = None
        """Why the latest failed transaction failed. The store clears it."""
        self._compactor = compaction.Compactor(self._connection)
        self._bytes_since_checkpoint = 0
        self._has_old_history = True
        """Whether the change log may be that of a release which did not limit its bytes."""

    @property
    def is_disk_full(self) -> bool:
        """Whether writes depend on the reserve."""
        return self._reserve is not None and self._reserve.is_disk_full

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()

    def run(self, requests: Sequence[Request]) -> Sequence[Outcome]:
        """Commit a group, and return the outcome of each request."""
        try:
            with self._lock():
                return self._run(requests)
        except (sqlite3.Error, OSError) as error:
            return [self._failed(error, len(requests))] * len(requests)

    def checkpoint_if_due(self) -> None:
        """Call it after the outcomes of a group were passed on."""
        if self._shared or self._bytes_since_checkpoint < CHECKPOINT_BYTES:
            return
        try:
            self._checkpoint("PASSIVE")
        except (sqlite3.Error, OSError) as error:
            log.warning("sqlite_checkpoint_failed", error=str(error))  # the WAL still has the data

    def maintain(self) -> bool:
        """Do one step of refilling the reserve or shrinking the file. Return whether more is to be done."""
        assert self._reserve is not None
        with self._lock():
            self._extend()
            if self._has_old_history:
                with self._transaction():
                    self._compactor.keep_bytes(compaction.KEEP_BYTES)
                self._has_old_history = False
            if self._add_to_reserve():
                return True
            if shrink_if_sparse(self._connection, self._path):
                self._checkpoint("RESTART")
            return False

    def _lock(self) -> AbstractContextManager[None]:
        return write_lock(self._path) if self._shared else nullcontext()

    def _run(self, requests: Sequence[Request]) -> Sequence[Outcome]:
        if self._reserve is None:
            return self._commit(requests)
        self._extend_if_outdated()
        if not (self._reserve.is_disk_full or self._reserve.is_released):
            try:
                return self._commit(requests)
            except sqlite3.Error as error:
                if not database.lacks_space(error):
                    raise
        return [self._run_alone(request) for request in requests]

    def _run_alone(self, request: Request) -> Outcome:
        """Commit one request with what space there is. Its failure must not hide the outcomes of its group."""
        try:
            try:
                return self._commit_within_reserve(request)
            except (_TooLittleLeftError, sqlite3.Error) as error:
                if isinstance(error, sqlite3.Error) and not database.lacks_space(error):
                    raise
            self._free_space()
            return self._commit_within_reserve(request)
        except _TooLittleLeftError:
            return self._full()
        except (sqlite3.Error, OSError) as error:
            return self._full() if self._is_out_of_pages(request, error) else self._failed(error, 1)

    def _is_out_of_pages(self, request: Request, error: sqlite3.Error | OSError) -> bool:
        """Return whether a write was only too large for the reserve, so that the store still works."""
        if not (self.is_disk_full and database.lacks_space(error)):
            return False
        return self._urgency(request) < Urgency.RELEASE

    def _commit_within_reserve(self, request: Request) -> Outcome:
        reserve = self._reserve
        assert reserve is not None
        self._extend_if_outdated()
        while reserve.is_released and self._add_to_reserve():
            pass
        if not reserve.is_disk_full:
            return self._commit([request])[0]
        urgency = self._urgency(request)
        return self._commit([request], lambda: reserve.permits(urgency))[0]

    def _urgency(self, request: Request) -> Urgency:
        if not isinstance(request, Operation) or request.value is None:
            return Urgency.RELEASE
        old = database.read_one(self._connection, request.key)
        old_value = None if old is None else self._plain(old.key, old.value)
        return urgency_of(request.key, old_value, self._plain(request.key, request.value))

    def _plain(self, key: str, value: bytes) -> bytes:
        with suppress(UndecryptableError):
            return self._cipher.decrypt(key, value)
        return value

    def _commit(self, requests: Sequence[Request], fits: Callable[[], bool] | None = None) -> Sequence[Outcome]:
        with self._transaction():
            outcomes = Group(self._connection, requests).apply()
            sizes = [max(len(outcome.value), MIN_CHANGE_BYTES) for outcome in outcomes if isinstance(outcome, Change)]
            if sizes and fits is not None and not fits():
                raise _TooLittleLeftError
            self._compactor.note(len(requests), sum(sizes))
        self._bytes_since_checkpoint += sum(sizes)
        return outcomes

    @contextmanager
    def _transaction(self) -> Iterator[None]:
        try:
            self._connection.execute("BEGIN IMMEDIATE")
            yield
            self._connection.execute("COMMIT")
        except BaseException:
            with suppress(sqlite3.Error):  # after most I/O errors SQLite has rolled back already
                self._connection.execute("ROLLBACK")
            raise

    def _free_space(self) -> None:
        """Empty the WAL. If the disk is full, also give up the reserve's rows and nearly all history."""
        assert self._reserve is not None
        self._checkpoint("RESTART")
        if self._reserve.is_disk_full:
            with self._transaction():
                self._reserve.release()
                self._compactor.keep_bytes(KEEP_BYTES_WHEN_FULL)
            self._checkpoint("RESTART")

    def _add_to_reserve(self) -> bool:
        assert self._reserve is not None
        if not self._reserve.add_row():
            return False
        self._checkpoint("PASSIVE")
        return True

    def _checkpoint(self, mode: str) -> None:
        """RESTART waits for the readers, so that the next commit writes at the beginning of the WAL."""
        self._bytes_since_checkpoint = 0
        self._is_extended = False
        self._connection.executescript(f"PRAGMA wal_checkpoint({mode})")
        self._extend()

    def _extend_if_outdated(self) -> None:
        if self._shared or not self._is_extended:  # any COMMIT of a shared file may run a checkpoint
            self._extend()

    def _extend(self) -> None:
        if self._reserve is None:
            return
        was_full = self._reserve.is_disk_full
        self._reserve.extend()
        self._is_extended = True
        if self._reserve.is_disk_full != was_full:
            log.warning("sqlite_disk_has_space" if was_full else "sqlite_disk_full", path=str(self._path))

    def _full(self) -> StoreFullError:
        return StoreFullError(
            f"the disk of {self._path} is full, and the store keeps its last space for deletions and status. "
            "Free some space on that disk; `windlass why` names a pod or a claim that fills it"
        )

    def _failed(self, error: sqlite3.Error | OSError, commits: int) -> StoreUnavailableError:
        log.warning("sqlite_commit_failed", error=str(error), commits=commits)
        self.failure = describe_failure(self._path, "commit to", error)
        return self.failure
