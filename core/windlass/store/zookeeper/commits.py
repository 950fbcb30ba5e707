"""Commit with one multi(). Retry only if it certainly failed, and determine the outcome if the reply was lost."""

import asyncio
import itertools
import os
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError, RolledBackError, RuntimeInconsistency
from kazoo.protocol.serialization import CheckVersion, Create, Delete, SetData, Transaction

from windlass.aio import SharedTimeout
from windlass.errors import (
    GuardError,
    KeyExistsError,
    RevisionMismatchError,
    StoreUnavailableError,
    TooLargeError,
    UnknownOutcomeError,
)
from windlass.logs import get_logger
from windlass.store.interface import ChangeType, Guard
from windlass.store.zookeeper.changelog import ChangeLog
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.layout import (
    INLINE_BYTES,
    VALUE_BYTES,
    EntryNode,
    ObjectNode,
    Paths,
    encode_entry,
    encode_object,
)
from windlass.store.zookeeper.reply import ReplyLostError
from windlass.store.zookeeper.versions import KnownNode, Versions

SEQUENTIAL = 2
"""ZooKeeper's create flag that appends a sequence number to the znode's name."""
SEAL_RETRY_ENTRIES = 64
"""If sealing a full segment fails, it is tried again after this many more entries."""
log = get_logger(__name__)


@dataclass(slots=True)
class _Plan:
    """A commit that is ready to send: the object's operation and its entry. `retry` reloads outdated state."""

    operation: Any
    entry: EntryNode
    retry: Callable[[], Awaitable[None]]


@dataclass(slots=True)
class _CommitState:
    """Records whether a multi() is in flight with an unknown outcome."""

    in_doubt: bool = False


class Committer:
    """Commits writes.

    Calls `on_roll` when a full segment is sealed, and `on_commit` with each entry and its position.
    """

    def __init__(  # noqa: PLR0913 - the parts of the store that a commit touches
        self,
        connection: Connection,
        change_log: ChangeLog,
        versions: Versions,
        paths: Paths,
        *,
        timeout_seconds: float,
        segment_entries: int,
        on_roll: Callable[[], None],
        on_commit: Callable[[int, int, EntryNode, int], None],
    ) -> None:
        self._connection = connection
        self._log = change_log
        self._versions = versions
        self._paths = paths
        self._timeout_seconds = timeout_seconds
        self._deadlines = SharedTimeout(timeout_seconds, is_queue=True)
        self._segment_entries = segment_entries
        self._on_roll = on_roll
        self._on_commit = on_commit
        self._prefix = os.urandom(6).hex()
        self._numbers = itertools.count()

    async def create(self, key: str, value: bytes, guard: Guard | None) -> int:
        """See `Store.create`."""
        value = self._storable(key, value)
        over: KnownNode | None = None

        async def refresh() -> None:
            nonlocal over
            over = await self._versions.read(key)
            if over is not None and not over.deleted:
                raise KeyExistsError(key)

        def plan(commit_id: str, blob: str) -> _Plan:
            data = encode_object(ObjectNode(value, 0, blob))
            path = self._paths.object(key)
            version = 0
            operation: Any = Create(path, data, self._connection.acl, 0)
            if over is not None:
                operation = SetData(path, data, over.version)
                version = over.version + 1
            entry = EntryNode(ChangeType.PUT, key, 0, version, commit_id, value, blob)
            return _Plan(operation, entry, refresh)

        return await self._commit(plan, guard, value)

    async def update(self, key: str, value: bytes, revision: int, guard: Guard | None) -> int:
        """See `Store.update`."""
        value = self._storable(key, value)
        known = await self._expect(key, revision, self._versions.recall(key, revision))

        async def refresh() -> None:
            nonlocal known
            known = await self._expect(key, revision, None)

        def plan(commit_id: str, blob: str) -> _Plan:
            created = known.create_revision
            data = encode_object(ObjectNode(value, created, blob))
            operation = SetData(self._paths.object(key), data, known.version)
            entry = EntryNode(
                ChangeType.PUT, key, created, known.version + 1, commit_id, value, blob, previous=known.blob
            )
            return _Plan(operation, entry, refresh)

        return await self._commit(plan, guard, value)

    async def delete(self, key: str, revision: int, guard: Guard | None) -> int:
        """See `Store.delete`. The last value goes into the entry; a tombstone stays until the entry is trimmed."""
        known = await self._expect(key, revision, None)

        async def refresh() -> None:
            nonlocal known
            known = await self._expect(key, revision, None)

        def plan(commit_id: str, _blob: str) -> _Plan:
            operation = SetData(self._paths.object(key), encode_object(ObjectNode(deleted=True)), known.version)
            entry = EntryNode(
                ChangeType.DELETE, key, known.create_revision, known.version + 1, commit_id, known.value, known.blob
            )
            return _Plan(operation, entry, refresh)

        return await self._commit(plan, guard, b"")

    def _storable(self, key: str, value: bytes) -> bytes:
        """Return the value as it is stored. Raises TooLargeError."""
        if len(value) > VALUE_BYTES:
            raise TooLargeError(f"a value of {len(value)} bytes exceeds the store's limit of {VALUE_BYTES}")
        return self._connection.cipher.encrypt(key, value)

    async def _expect(self, key: str, revision: int, recalled: KnownNode | None) -> KnownNode:
        known = recalled or await self._versions.read(key)
        if known is None or known.deleted or known.revision != revision:
            at = None if known is None or known.deleted else known.revision
            raise RevisionMismatchError(f"{key} is at revision {at}, not {revision}")
        return known

    async def _commit(self, plan: Callable[[str, str], _Plan], guard: Guard | None, value: bytes) -> int:
        state = _CommitState()

        async def until_settled() -> int:
            revision = None
            while revision is None:
                revision = await self._try(plan, guard, value, state)
            return revision

        try:
            return await self._deadlines.run(until_settled())
        except TimeoutError:
            problem = f"ZooKeeper did not respond within {self._timeout_seconds:g} s"
            if state.in_doubt:
                raise UnknownOutcomeError(f"{problem}; the write may have been applied") from None
            raise StoreUnavailableError(problem) from None

    async def _try(
        self, plan: Callable[[str, str], _Plan], guard: Guard | None, value: bytes, state: _CommitState
    ) -> int | None:
        """Try once, and determine the outcome if the reply is lost.

        Return None if it certainly failed and can be retried.
        """
        commit_id = f"{self._prefix}-{next(self._numbers)}"
        blob = await self._store_blob(commit_id, value)
        segment = self._log.current
        start = self._log.newest_sequence + 1
        state.in_doubt = True
        try:
            revision = await self._attempt(plan(commit_id, blob), guard)
        except ReplyLostError:
            await self._connection.wait_connected()
            revision = await self._settle(commit_id, segment, start)
        except KeyExistsError, RevisionMismatchError, GuardError:
            await self._drop_blob(blob)
            raise
        state.in_doubt = False
        if revision is None:
            await self._drop_blob(blob)
        return revision

    async def _settle(self, commit_id: str, segment: int, start: int) -> int | None:
        """Search for our own change entry until the outcome is known, or the commit's deadline passes."""
        while True:
            try:
                return await self._log.settle(commit_id, segment, start)
            except StoreUnavailableError as error:
                log.info("zookeeper_commit_in_doubt", reason=str(error))
                await asyncio.sleep(0.05)
                await self._connection.wait_connected()

    async def _attempt(self, plan: _Plan, guard: Guard | None) -> int | None:
        """Send one multi(). Return None if it certainly failed and its cause was handled, so that it can be retried."""
        segment, check = self._log.check()
        operations: list[Any] = [check]
        if guard is not None:
            operations.append(await self._guard_check(guard))
        operations.append(plan.operation)
        path = f"{self._paths.segment(segment)}/"
        operations.append(Create(path, encode_entry(plan.entry), self._connection.acl, SEQUENTIAL))
        reply = await self._connection.send(Transaction(operations))
        results = reply.get()
        for index, result in enumerate(results):
            if isinstance(result, Exception) and not isinstance(result, RolledBackError | RuntimeInconsistency):
                await self._handle_failure(operations[index], result, segment, plan, guard)
                return None
        await self._committed(plan.entry, reply.zxid, segment, int(results[-1].rpartition("/")[2]))
        return reply.zxid

    async def _guard_check(self, guard: Guard) -> CheckVersion:
        known = self._versions.recall(guard.key, guard.revision) or await self._versions.read(guard.key)
        if known is None or known.deleted or known.revision != guard.revision:
            raise GuardError(f"{guard.key} is no longer at revision {guard.revision}")
        return CheckVersion(self._paths.object(guard.key), known.version)

    async def _handle_failure(
        self, operation: Any, error: Exception, segment: int, plan: _Plan, guard: Guard | None
    ) -> None:
        """Handle the operation that failed a multi(). Raise the error if a retry cannot succeed."""
        if not isinstance(error, BadVersionError | NoNodeError | NodeExistsError):
            raise StoreUnavailableError(f"ZooKeeper rejected the commit: {type(error).__name__}") from error
        if operation is plan.operation:
            self._versions.forget(plan.entry.key)
            await plan.retry()
        elif guard is not None and operation.path == self._paths.object(guard.key):
            self._versions.forget(guard.key)
        elif isinstance(error, BadVersionError):
            self._log.note_sealed(segment)
        else:
            await self._log.find(segment)

    async def _committed(self, entry: EntryNode, revision: int, segment: int, sequence: int) -> None:
        self._log.note_entry(segment, sequence)
        self._versions.note_entry(entry, revision, segment)
        self._on_commit(segment, sequence, entry, revision)
        full = sequence - self._segment_entries + 1
        if full >= 0 and full % SEAL_RETRY_ENTRIES == 0:
            try:
                await self._log.seal(segment)
            except StoreUnavailableError as error:
                log.info("zookeeper_segment_not_sealed", segment=segment, reason=str(error))
            self._on_roll()

    async def _store_blob(self, commit_id: str, value: bytes) -> str:
        if len(value) <= INLINE_BYTES:
            return ""
        await self._connection.call(Create(self._paths.blob(commit_id), value, self._connection.acl, 0))
        return commit_id

    async def _drop_blob(self, blob: str) -> None:
        if blob:
            await self._connection.replies([Delete(self._paths.blob(blob), -1)])
