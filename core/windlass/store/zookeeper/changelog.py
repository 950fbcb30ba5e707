"""The change log: numbered segments of sequential entries, with positions, sealing and scanning."""

import asyncio
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from kazoo.exceptions import NodeExistsError, NoNodeError
from kazoo.protocol.serialization import CheckVersion, Create, Exists, GetChildren, GetData, SetData, Sync, Transaction

from windlass.errors import CompactedError, UnknownOutcomeError
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.layout import MalformedZnodeError, Paths, decode_entry

# A segment's state is its znode's version.
OPEN = 0
SEALED = 1
TRIMMED = 2

SCAN_WINDOW = 128


class Place(NamedTuple):
    """A position in the log: the next entry to read."""

    segment: int
    sequence: int


@dataclass(slots=True)
class _Scan:
    """The commit ids and revisions in a sealed segment, from `start` on."""

    start: int
    found: dict[str, int] = field(default_factory=dict)
    complete: bool = False


class ChangeLog:
    """Tracks the open segment. `newest_sequence` is an entry known to be in it, so a lost commit comes after it.

    A client that seals a segment commits to the next one at once, because the server processes its requests in order.
    The next segment is missing only if the connection was lost before the seal. The client that finds this seals again.
    """

    def __init__(self, connection: Connection, paths: Paths) -> None:
        self._connection = connection
        self._paths = paths
        self._scans: dict[int, _Scan] = {}
        self._scanning = asyncio.Lock()
        self.current = 0
        self.newest_sequence = -1

    async def open(self) -> None:
        """Find the newest segment."""
        self.current = max(await self.segments())
        self.newest_sequence = -1

    async def segments(self) -> list[int]:
        """Return the numbers of all segments, oldest first."""
        children = await self._connection.call(GetChildren(self._paths.log, None))
        return sorted(int(name) for name in children if name.isdigit())

    def check(self) -> tuple[int, CheckVersion]:
        """Return the open segment and the operation that makes a commit fail when it is sealed."""
        return self.current, CheckVersion(self._paths.segment(self.current), OPEN)

    def note_entry(self, segment: int, sequence: int) -> None:
        """Record that an entry exists."""
        if segment > self.current:
            self.current = segment
            self.newest_sequence = sequence
        elif segment == self.current:
            self.newest_sequence = max(self.newest_sequence, sequence)

    @property
    def begun(self) -> int:
        """The newest segment that is known to exist."""
        return self.current if self.newest_sequence >= 0 else max(self.current - 1, 0)

    def note_sealed(self, segment: int) -> None:
        """Advance past a sealed segment. The transaction that sealed it also created the next one."""
        self.note_entry(segment + 1, -1)

    async def find(self, segment: int) -> None:
        """Recover from a missing segment: skip it if it was trimmed, or create it if it never existed."""
        newest = max(await self.segments())
        if newest < segment:
            await self.seal(newest)
        else:
            self.note_entry(newest, -1)

    async def seal(self, segment: int) -> None:
        """Make sure that a segment takes no further entry, and that the next one exists. Idempotent."""
        operations = [
            SetData(self._paths.segment(segment), b"", OPEN),
            Create(self._paths.segment(segment + 1), b"", self._connection.acl, 0),
        ]
        self.note_sealed(segment)  # before the reply: commits sent to the old segment meanwhile would fail
        results = await self._connection.call(Transaction(operations))
        unexpected = [result for result in results if isinstance(result, NodeExistsError)]
        if unexpected:
            raise unexpected[0]

    async def barrier(self) -> int:
        """Return the revision of the newest commit, after this server has caught up with the leader."""
        while True:
            segment = self.current
            _, reply = await self._connection.replies(
                [Sync(self._paths.log), Exists(self._paths.segment(segment), None)]
            )
            stat = reply.get()
            if stat is None:
                await self.find(segment)
            elif stat.version == OPEN:
                return int(stat.pzxid)
            else:
                self.note_sealed(segment)

    async def locate(self, since: int) -> Place:
        """Find the first entry after a revision. Raises CompactedError when history does not reach back, or ahead."""
        newest = await self.barrier()
        if since > newest:
            raise CompactedError(f"revision {since} is ahead of the store, which is at {newest}: was it restored?")
        numbers = await self.segments()
        replies = await self._connection.replies([Exists(self._paths.segment(number), None) for number in numbers])
        stats = [(number, reply.get()) for number, reply in zip(numbers, replies, strict=True)]
        kept = [(number, stat) for number, stat in stats if stat is not None and stat.version < TRIMMED]
        started = [(number, stat) for number, stat in kept if stat.czxid <= since]
        if not started:
            if kept and kept[0][0] == 0:
                return Place(0, 0)
            raise CompactedError(f"history begins after revision {since}")
        number, stat = started[-1]
        return Place(number, await self._bisect(number, entry_count(stat), since))

    async def _bisect(self, segment: int, count: int, since: int) -> int:
        low = 0
        high = count
        while low < high:
            middle = (low + high) // 2
            stat = await self._connection.call(Exists(self._paths.entry(segment, middle), None))
            if stat is None:
                raise CompactedError("the segment is being trimmed")
            if stat.czxid <= since:
                low = middle + 1
            else:
                high = middle
        return low

    async def settle(self, commit_id: str, segment: int, start: int) -> int | None:
        """Find out for certain whether a commit to a segment happened; return its revision, None when it never will.

        Raises UnknownOutcomeError when the segment has been trimmed meanwhile.
        """
        async with self._scanning:
            scan = self._scans.get(segment)
            if scan is None:
                await self.find(segment)
                await self.seal(segment)
                scan = self._scans.setdefault(segment, _Scan(start))
            if not scan.complete:
                await self._read_into(scan, segment, start, None)
                scan.start = start
                scan.complete = True
            elif start < scan.start:
                await self._read_into(scan, segment, start, scan.start)
                scan.start = start
            for old in sorted(self._scans)[:-8]:
                del self._scans[old]
            return scan.found.get(commit_id)

    async def _read_into(self, scan: _Scan, segment: int, start: int, end: int | None) -> None:
        sequence = start
        while end is None or sequence < end:
            upto = sequence + SCAN_WINDOW if end is None else min(sequence + SCAN_WINDOW, end)
            requests: list[Any] = [Sync(self._paths.log)]
            requests += [GetData(self._paths.entry(segment, number), None) for number in range(sequence, upto)]
            requests.append(Exists(self._paths.segment(segment), None))
            _, *replies, state = await self._connection.replies(requests)
            stat = state.get()
            if stat is None or stat.version >= TRIMMED:
                raise UnknownOutcomeError(
                    "the change log was trimmed before the outcome of an unconfirmed commit could be determined"
                )
            for reply in replies:
                if isinstance(reply.error, NoNodeError):
                    return
                data, entry_stat = reply.get()
                _note(scan, data, entry_stat.czxid)
            sequence = upto


def _note(scan: _Scan, data: bytes, revision: int) -> None:
    try:
        scan.found[decode_entry(data).commit_id] = revision
    except MalformedZnodeError:  # not written by this store, so not this commit; the follower reports it
        return


def entry_count(stat: Any) -> int:
    """Return how many entries a segment ever had. ZooKeeper shows creations plus deletions as `cversion`."""
    return int(stat.cversion + stat.numChildren) // 2
