"""Trims the log: whole old segments, with the tombstones and large values that only they needed."""

from collections.abc import Sequence
from itertools import batched
from typing import Any

from kazoo.exceptions import BadVersionError, NoNodeError, NotEmptyError
from kazoo.protocol.serialization import Delete, Exists, GetChildren, GetData, SetData, Sync

from windlass.logs import get_logger
from windlass.store.interface import ChangeType
from windlass.store.zookeeper.changelog import SEALED, TRIMMED, ChangeLog, Place, entry_count
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.large_entries import LargeEntries
from windlass.store.zookeeper.layout import (
    EntryNode,
    MalformedZnodeError,
    Paths,
    decode_entry,
    decode_object,
    encode_entry,
)
from windlass.store.zookeeper.reply import Reply

BATCH = 128
KEPT_SEGMENTS = 2
"""The open segment and the one before stay: `Versions` trusts what it remembers for that long."""
NO_BLOB = "trimmed"
"""What an entry names instead of the value that it has lost. No blob has this name."""
log = get_logger(__name__)


class Trimmer:
    """Drops history. Any number of processes may trim at once: every step tolerates that it has been done."""

    def __init__(self, connection: Connection, change_log: ChangeLog, paths: Paths) -> None:
        self._connection = connection
        self._log = change_log
        self._paths = paths
        self.large_entries = LargeEntries()

    async def trim(self, keep: int) -> None:
        """Drop the oldest segments, as many as leave at least `keep` changes."""
        numbers = await self._log.segments()
        stats = await self._connection.replies([Exists(self._paths.segment(number), None) for number in numbers])
        newer = 0
        expired: list[tuple[int, int]] = []
        for number, reply in reversed(list(zip(numbers, stats, strict=True))):
            stat = reply.get()
            if stat is None:
                continue
            if number <= numbers[-1] - KEPT_SEGMENTS and newer >= keep:
                expired.append((number, stat.version))
            newer += entry_count(stat)
        for number, version in reversed(expired):
            await self._drop(number, version)
            self.large_entries.forget_before(Place(number + 1, 0))

    async def trim_large_values(self) -> None:
        """Drop the values of this process's older large entries. The entries stay."""
        while excess := self.large_entries.excess(BATCH):
            requests = [
                SetData(self._paths.entry(*large.place), encode_entry(large.entry._replace(blob=NO_BLOB)), -1)
                for large in excess
                if large.is_inline
            ]
            for reply in await self._connection.replies(requests):
                _tolerate(reply)
            for large in excess:
                await self._drop_blobs(large.entry)
            self.large_entries.forget(excess)

    async def _drop(self, segment: int, version: int) -> None:
        path = self._paths.segment(segment)
        if version < TRIMMED:
            (marked,) = await self._connection.replies([SetData(path, b"", SEALED)])
            _tolerate(marked)
        (children,) = await self._connection.replies([GetChildren(path, None)])
        if children.error is None:
            for names in batched(sorted(children.value), BATCH, strict=False):
                await self._drop_entries([f"{path}/{name}" for name in names])
        (deleted,) = await self._connection.replies([Delete(path, -1)])
        _tolerate(deleted)
        log.info("zookeeper_segment_trimmed", segment=segment)

    async def _drop_entries(self, paths: Sequence[str]) -> None:
        replies = await self._connection.replies([GetData(path, None) for path in paths])
        entries = [entry for entry in map(_entry, replies) if entry is not None]
        tombstones: list[Any] = [
            Delete(self._paths.object(entry.key), entry.version) for entry in entries if entry.type is ChangeType.DELETE
        ]
        for entry in entries:
            await self._drop_blobs(entry)
        for reply in await self._connection.replies([*tombstones, *(Delete(path, -1) for path in paths)]):
            _tolerate(reply)

    async def _drop_blobs(self, entry: EntryNode) -> None:
        """Delete the large values that an entry names unless the object still has them."""
        blobs = {entry.blob, entry.previous} - {"", NO_BLOB}
        if not blobs:
            return
        path = self._paths.object(entry.key)
        # A server that is behind would not show that the object has the blob.
        synced, reply = await self._connection.replies([Sync(path), GetData(path, None)])
        synced.get()
        if reply.error is None:
            try:
                node = decode_object(reply.value[0])
            except MalformedZnodeError as error:
                log.warning("zookeeper_malformed_object", key=entry.key, error=str(error))
                return
            if not node.deleted:
                blobs.discard(node.blob)
        elif not isinstance(reply.error, NoNodeError):
            reply.get()
        for deleted in await self._connection.replies([Delete(self._paths.blob(blob), -1) for blob in blobs]):
            _tolerate(deleted)


def _entry(reply: Reply) -> EntryNode | None:
    if reply.error is not None:
        _tolerate(reply)
        return None
    try:
        return decode_entry(reply.value[0])
    except MalformedZnodeError:  # the follower has reported it, so it is only deleted here
        return None


def _tolerate(reply: Reply) -> None:
    """Accept that another trimmer was first, or that a tombstone has been written over."""
    if not isinstance(reply.error, NoNodeError | BadVersionError | NotEmptyError):
        reply.get()
