"""Back up a store at one revision, and restore a backup into any store.

A backup lists the store page by page while writes continue. It then appends the changes since the listing began, up to
a revision that covers the whole listing. A restore verifies the whole file first. It then advances the store's revision
beyond any that a client of the old store can have seen, so that such a client must relist and never receives events
from a different history. The old store may be lost, and with it all knowledge of earlier restores. The new revision is
therefore derived from the time, at a rate that no store keeps up with.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import aclosing, suppress
from functools import partial
from itertools import batched, islice
from typing import IO

import orjson

from windlass.aio import every
from windlass.clock import Clock, SystemClock, rfc3339
from windlass.errors import BackupError, CompactedError, RevisionMismatchError, StoreUnavailableError
from windlass.store.backup.format import DELETE, OBJECT, PUT, BackupReader, BackupWriter, Output, Record, Summary
from windlass.store.identity import IDENTITY
from windlass.store.interface import (
    LARGEST_VALUE_BYTES,
    Change,
    ChangeType,
    SkipsUnreadable,
    Store,
    value_limit,
)

PAGE = 500
BACKUP_PAGE = 16
"""A server takes backups, and a page of the largest objects must fit into its memory."""
BATCH_SIZE = 64
MAX_ATTEMPTS = 3
HEADROOM = 1 << 30
"""The least that a restore adds to the highest known revision, in case the clock is behind."""
REVISIONS_PER_SECOND = 1 << 30
"""ZooKeeper is the fastest store: each leader election adds 2**32 to its revision."""
MAX_CLOCK_REVISION = 1 << 62
"""Reached in the year 2106. It keeps a wrong clock from overflowing 64 bits."""
UNFINISHED = "windlass.dev/restores/_/unfinished"
"""This key exists while a restore is in progress. No API server serves a store that has it."""
COPY_AT = "copyAt"
"""A field of that key's value: where the store's former contents are, or ''."""
NOT_EMPTY = "the store is not empty; use --force to replace its contents with the backup"


async def back_up(store: Store, file: IO[bytes], clock: Clock, saved: Mapping[str, bytes] | None = None) -> Summary:
    """Write everything in the store, as of one revision.

    Raises BackupError when history is trimmed faster than it is read.
    """
    return await retry_if_compacted(file, partial(write_backup, store, file, clock, saved or {}))


async def retry_if_compacted(file: IO[bytes], attempt: Callable[[], Awaitable[Summary]]) -> Summary:
    """Empty the file and call `attempt`, until that succeeds. Raises BackupError."""
    for _ in range(MAX_ATTEMPTS):
        file.seek(0)
        file.truncate()
        with suppress(CompactedError):
            return await attempt()
    raise BackupError("the store's history was compacted faster than the backup could read it; try again")


async def write_backup(
    store: Store, output: Output, clock: Clock, saved: Mapping[str, bytes], omitted: tuple[str, ...] = ()
) -> Summary:
    """Make one attempt at a backup, without the keys that have an `omitted` prefix. Raises CompactedError."""
    if await store.get(UNFINISHED) is not None:
        raise BackupError("a restore into this store did not finish, so its data is incomplete")

    def is_wanted(key: str) -> bool:
        return key != IDENTITY and not key.startswith(omitted)

    writer = BackupWriter(output, rfc3339(clock.now()))
    start = await _write_objects(store, writer, is_wanted)
    until = await store.barrier()
    if until > start:
        await _write_changes(store, writer, start, until, is_wanted)
    await _in_thread(partial(writer.write_saved, saved))
    return await _in_thread(partial(writer.end, max(start, until)))


async def _write_objects(store: Store, writer: BackupWriter, is_wanted: Callable[[str], bool]) -> int:
    """Return the revision at which the listing began."""
    start = None
    after = ""
    more = True
    while more:
        page = await store.list("", limit=BACKUP_PAGE, after=after)
        start = page.revision if start is None else start
        found = [Record(OBJECT, item.key, item.value, item.revision) for item in page.items if is_wanted(item.key)]
        await _in_thread(partial(_write_all, writer, found))
        more = page.more
        after = page.items[-1].key if page.items else after
    assert start is not None
    return start


async def _in_thread[T](write: Callable[[], T]) -> T:
    """Let a write end before a cancellation closes the compressor and the file under it."""
    writing = asyncio.get_running_loop().run_in_executor(None, write)
    try:
        return await asyncio.shield(writing)
    except asyncio.CancelledError:
        await asyncio.gather(writing, return_exceptions=True)
        raise


def _write_all(writer: BackupWriter, records: Iterable[Record]) -> None:
    for record in records:
        writer.write(record)


async def _write_changes(
    store: Store, writer: BackupWriter, since: int, until: int, is_wanted: Callable[[str], bool]
) -> None:
    async with aclosing(store.watch(since)) as changes:  # type: ignore[type-var]  # stores' watches are generators
        async for item in changes:
            if isinstance(item, Change) and item.revision <= until and is_wanted(item.key):
                put = item.type is ChangeType.PUT
                value = item.value if put else b""
                record = Record(PUT if put else DELETE, item.key, value, item.revision)
                await _in_thread(partial(writer.write, record))
            if item.revision >= until:
                return


def verify(file: IO[bytes], max_value_bytes: int = LARGEST_VALUE_BYTES) -> Summary:
    """Read a whole backup and return its summary. Raises BackupError, also for a value over the limit."""
    file.seek(0)
    reader = BackupReader(file)
    for record in reader:
        if len(record.value) > max_value_bytes:
            raise BackupError(
                f"{record.key} has {len(record.value)} bytes, but the limit of this store is {max_value_bytes}; "
                "shrink or delete the object and take a new backup, or restore into SQLite"
            )
    assert reader.summary is not None
    return reader.summary


async def restore(
    store: Store, file: IO[bytes], *, force: bool = False, clock: Clock | None = None, copy_at: str = ""
) -> Summary:
    """Restore a backup into a store that has no other writer. With `force`, it replaces the store's contents.

    Nothing is written until the whole file is verified. After an interrupted restore, the store reports an error until
    another one succeeds. Raises BackupError.
    """
    summary = await asyncio.to_thread(verify, file, value_limit(store))
    if not force and (await store.list("", limit=1)).items:
        raise BackupError(NOT_EMPTY)
    await advance_past_lost_history(store, summary.revision, clock)
    mark = await _mark(store, copy_at)
    await _clear(store)
    if isinstance(store, SkipsUnreadable):
        await store.discard_unreadable()
    file.seek(0)
    records = iter(BackupReader(file))
    while part := await asyncio.to_thread(_next_batch, records):
        await _apply(store, part)
    await store.delete(UNFINISHED, revision=mark)
    return summary


async def advance_past_lost_history(store: Store, known: int = 0, clock: Clock | None = None) -> None:
    """Raise the revision above `known`, and above any that a lost store or a lost part of this one can have reached."""
    by_clock = min(int((clock or SystemClock()).now().timestamp() * REVISIONS_PER_SECOND), MAX_CLOCK_REVISION)
    await store.advance(max(by_clock, max(known, await store.barrier()) + HEADROOM))


async def check_restore_finished(store: Store) -> None:
    """Raise StoreUnavailableError while a restore into the store has not succeeded."""
    if await store.get(UNFINISHED) is not None:
        raise StoreUnavailableError(
            "a restore into this store did not finish; repeat it with `windlass restore --force`"
        )


async def _mark(store: Store, copy_at: str) -> int:
    known = await store.get(UNFINISHED)
    if known is not None:
        return known.revision
    return await store.create(UNFINISHED, orjson.dumps({"metadata": {"name": "unfinished"}, COPY_AT: copy_at}))


async def _clear(store: Store) -> None:
    """Delete every key except `UNFINISHED`."""
    after = ""
    more = True
    while more:
        page = await store.list("", limit=PAGE, after=after)
        for some in batched([item for item in page.items if item.key != UNFINISHED], BATCH_SIZE, strict=False):
            await every(*(_delete(store, item.key, item.revision) for item in some))
        more = page.more
        after = page.items[-1].key if page.items else after


async def _delete(store: Store, key: str, revision: int) -> None:
    try:
        await store.delete(key, revision=revision)
    except RevisionMismatchError:
        raise BackupError(f"{key} changed while the store was being replaced: stop the API servers first") from None


def _next_batch(records: Iterator[Record]) -> list[Record]:
    return list(islice(records, BATCH_SIZE))


async def _apply(store: Store, records: list[Record]) -> None:
    """Create the objects concurrently, since their keys are distinct. Apply the changes in order."""
    await every(*(store.create(record.key, record.value) for record in records if record.type == OBJECT))
    for record in records:
        if record.type != OBJECT:
            await _change(store, record)


async def _change(store: Store, record: Record) -> None:
    known = await store.get(record.key)
    if record.type == PUT and known is None:
        await store.create(record.key, record.value)
    elif record.type == PUT and known is not None:
        await store.update(record.key, record.value, revision=known.revision)
    elif known is not None:
        await store.delete(record.key, revision=known.revision)
