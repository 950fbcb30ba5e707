"""Follow the log: read entries in sequence with read-ahead, then set one `exists` watch on the next.

The process's own commits are not read back. The committer offers its entry, and the follower uses it if it is next in
sequence. An entry keeps its position, so order and completeness are those of the log. Every other entry, and any
doubtful one, is read from the ensemble.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable
from functools import partial
from typing import Any

from kazoo.exceptions import NoNodeError
from kazoo.protocol.serialization import Exists, GetData

from windlass.errors import CompactedError, StoreUnavailableError
from windlass.logs import get_logger
from windlass.store.encryption import UndecryptableError
from windlass.store.interface import Change, Progress
from windlass.store.zookeeper.changelog import OPEN, TRIMMED, ChangeLog, Place
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.layout import EntryNode, MalformedZnodeError, Paths, decode_entry
from windlass.store.zookeeper.reply import Reply

WINDOW = 128
RETRY_SECONDS = 0.05
POLL_SECONDS = 0.01
"""How often a follower that receives only local commits checks for other servers' commits, unless a watch fires."""
MAX_OFFERED = 8192
MAX_OFFERED_BYTES = 8 << 20
log = get_logger(__name__)


class Follower:
    """One watch of the whole store. It keeps its position across lost connections and sessions."""

    def __init__(
        self,
        connection: Connection,
        change_log: ChangeLog,
        paths: Paths,
        on_entry: Callable[[EntryNode, int, int], None],
    ) -> None:
        self._connection = connection
        self._log = change_log
        self._paths = paths
        self._on_entry = on_entry
        self._wake = asyncio.Event()
        self._window = 8
        self._place = Place(0, 0)
        self._revision = 0
        self._armed = False
        self._sealed = False
        self._idle = False
        self._stopped = False
        self._must_read = True
        self._offered: dict[Place, tuple[EntryNode, int]] = {}
        self._offered_bytes = 0
        self._newest_offered = 0

    def stop(self) -> None:
        """End the watch."""
        self._stopped = True
        self._wake.set()

    def offer(self, segment: int, sequence: int, entry: EntryNode, revision: int) -> None:
        """Pass on an entry that this process committed. If the buffer is full, it is read from ZooKeeper instead."""
        place = Place(segment, sequence)
        is_full = len(self._offered) >= MAX_OFFERED or self._offered_bytes >= MAX_OFFERED_BYTES
        if entry.blob or place < self._place or is_full:
            return
        self._offered[place] = entry, revision
        self._offered_bytes += len(entry.value)
        self._newest_offered = revision
        self._wake.set()

    def expect(self, revision: int) -> None:
        """Record that a revision exists. Unless local commits account for it, read from ZooKeeper at once."""
        if revision > max(self._revision, self._newest_offered):
            self._must_read = True
            self._wake.set()

    async def follow(self, since: int) -> AsyncGenerator[Change | Progress]:
        """Yield all changes after a revision. Raises CompactedError; StoreUnavailableError when closed."""
        self._revision = since
        located = False
        while not self._stopped:
            try:
                if not located:
                    self._place = await self._log.locate(since)
                    located = True
                own = await self._own()
                for item in own if own is not None else await self._read():
                    yield item
                if self._idle:
                    await self._wake.wait()
            except StoreUnavailableError as error:
                log.info("zookeeper_follower_waits", reason=str(error))
                self._armed = False
                self._must_read = True
                if self._stopped:
                    return
                await self._connection.wait_connected()
                await asyncio.sleep(RETRY_SECONDS)

    async def _own(self) -> list[Change | Progress] | None:
        """Take the offered entries at the current position. Return None if they must be read from ZooKeeper.

        After taking some, wait briefly for more. An offer at a later position shows that another server's entry
        precedes it.
        """
        changes: list[Change | Progress] = []
        while (offer := self._pop_offer(self._place)) is not None:
            entry, revision = offer
            value = self._connection.cipher.decrypt(entry.key, entry.value)
            changes.append(Change(entry.type, entry.key, value, revision, entry.create_revision or revision))
            self._place = Place(self._place.segment, self._place.sequence + 1)
            self._revision = revision
        if changes:
            self._idle = False
            self._must_read = False
            return changes
        for passed in [place for place in self._offered if place < self._place]:
            self._pop_offer(passed)
        if self._must_read or self._offered or not self._armed:
            return None
        self._wake.clear()
        try:
            async with asyncio.timeout(POLL_SECONDS):
                await self._wake.wait()
        except TimeoutError:
            self._must_read = True
        return []

    def _pop_offer(self, place: Place) -> tuple[EntryNode, int] | None:
        offer = self._offered.pop(place, None)
        if offer is not None:
            self._offered_bytes -= len(offer[0].value)
        return offer

    async def _read(self) -> list[Change | Progress]:
        """Read one window of entries. At the end of the log, set a watch and become idle."""
        self._wake.clear()
        self._idle = False
        self._must_read = True
        segment, first = self._place
        requests: list[Any] = []
        arming = not self._armed
        if arming:
            self._armed = True
            requests.append(GetData(self._paths.segment(segment), self._rearm))
        requests += [GetData(self._paths.entry(segment, first + ahead), None) for ahead in range(self._window)]
        replies = await self._connection.replies(requests)
        if arming:
            self._note_segment(replies.pop(0))
        return await self._take_all(replies)

    async def _take_all(self, replies: list[Reply]) -> list[Change | Progress]:
        """Process the entries up to the first missing one. Those before a failure are still returned."""
        changes: list[Change | Progress] = []
        for reply in replies:
            if isinstance(reply.error, NoNodeError):
                return changes or await self._at_end()
            try:
                change = await self._take(reply)
            except StoreUnavailableError:
                if not changes:
                    raise
                return changes
            if change is not None:
                changes.append(change)
        self._window = min(self._window * 2, WINDOW)
        return changes

    def _note_segment(self, reply: Reply) -> None:
        """Record whether the segment is sealed.

        This request precedes the reads, so they see all entries of a sealed one.
        """
        if isinstance(reply.error, NoNodeError):
            raise CompactedError("the current change log segment was deleted")
        _, stat = reply.get()
        if stat.version >= TRIMMED:
            raise CompactedError("the current change log segment is being trimmed")
        self._sealed = stat.version != OPEN

    async def _take(self, reply: Reply) -> Change | None:
        data, stat = reply.get()
        segment, sequence = self._place
        revision = int(stat.czxid)
        change = None
        try:
            entry = decode_entry(data)
            value = entry.value
            if entry.blob:
                value, _ = await self._connection.call(GetData(self._paths.blob(entry.blob), None))
            value = self._connection.cipher.decrypt(entry.key, value)
            change = Change(entry.type, entry.key, value, revision, entry.create_revision or revision)
            self._on_entry(entry, revision, segment)
        except (MalformedZnodeError, UndecryptableError) as error:
            log.warning("zookeeper_malformed_entry", segment=segment, sequence=sequence, error=str(error))
        except NoNodeError as error:
            raise CompactedError("a large value has already been trimmed") from error
        self._pop_offer(self._place)
        self._place = Place(segment, sequence + 1)
        self._revision = revision
        self._log.note_entry(segment, sequence)
        return change

    async def _at_end(self) -> list[Change | Progress]:
        """Handle the end of the entries: advance past a sealed segment, or watch for the next entry."""
        self._window = max(2, self._window // 2)
        if self._sealed:
            return await self._next_segment()
        watcher = partial(self._on_entry_created, self._place)
        stat = await self._connection.call(Exists(self._paths.entry(*self._place), watcher))
        self._idle = stat is None
        return [Progress(self._revision)] if self._idle else []

    async def _next_segment(self) -> list[Change | Progress]:
        following = self._place.segment + 1
        stat = await self._connection.call(Exists(self._paths.segment(following), None))
        if stat is None:
            raise CompactedError("the next change log segment was deleted")
        self._place = Place(following, 0)
        self._armed = False
        self._sealed = False
        self._log.note_entry(following, -1)
        self._revision = max(self._revision, int(stat.czxid))
        return [Progress(self._revision)]

    def _on_entry_created(self, place: Place) -> None:
        """Schedule a read of a new entry, unless it was a local commit that has already been delivered."""
        if place >= self._place:
            self._must_read = True
            self._wake.set()

    def _rearm(self) -> None:
        self._armed = False
        self._must_read = True
        self._wake.set()
