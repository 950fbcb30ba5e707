"""Limits the bytes of old values in the log, which ZooKeeper keeps in its heap.

The log is trimmed by the number of entries, in whole segments. Smaller segments would not do for large values: a commit
whose reply was lost needs its entry until it has been settled. So the entries stay, and only lose their values. A
follower that is that far behind finds the value's blob missing, and raises CompactedError.

Each process does this for its own commits. What it forgets in a restart is trimmed with its segment.
"""

from collections import deque
from typing import NamedTuple

from windlass.store.zookeeper.changelog import Place
from windlass.store.zookeeper.layout import VALUE_BYTES, EntryNode

KEEP_BYTES = 32 << 20
MIN_BYTES = 4096
"""A smaller value is not worth another write. The number of entries limits those."""


class LargeEntry(NamedTuple):
    """A committed entry without its value. `is_inline`: the entry's znode has the value, and no blob."""

    place: Place
    entry: EntryNode
    size_bytes: int
    is_inline: bool


class LargeEntries:
    """The entries of this process that still have a large value, oldest first."""

    def __init__(self) -> None:
        self._entries: deque[LargeEntry] = deque()
        self._size_bytes = 0

    @property
    def has_excess(self) -> bool:
        """Whether the oldest entry must lose its value."""
        return self._size_bytes > KEEP_BYTES

    def note(self, segment: int, sequence: int, entry: EntryNode) -> None:
        """Record a commit."""
        size_bytes = len(entry.value)
        is_inline = size_bytes >= MIN_BYTES and not entry.blob
        if entry.blob or entry.previous:  # a deletion or a small value can be all that keeps a blob
            size_bytes = VALUE_BYTES
        if size_bytes >= MIN_BYTES:
            self._entries.append(LargeEntry(Place(segment, sequence), entry._replace(value=b""), size_bytes, is_inline))
            self._size_bytes += size_bytes

    def excess(self, limit: int) -> list[LargeEntry]:
        """Return up to `limit` of the entries that must lose their values."""
        found: list[LargeEntry] = []
        left_bytes = self._size_bytes
        for large in self._entries:
            if left_bytes <= KEEP_BYTES or len(found) >= limit:
                break
            found.append(large)
            left_bytes -= large.size_bytes
        return found

    def forget_before(self, place: Place) -> None:
        """Forget the oldest entries, which have lost their values or were trimmed."""
        while self._entries and self._entries[0].place < place:
            self._size_bytes -= self._entries.popleft().size_bytes

    def forget(self, done: list[LargeEntry]) -> None:
        """Forget the entries that `excess` has returned."""
        for large in done:
            if self._entries and self._entries[0] is large:
                self._size_bytes -= self._entries.popleft().size_bytes
