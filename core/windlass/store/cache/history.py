"""The recent changes of one kind, from which watches resume and lists at earlier revisions are rebuilt.

A large object that is rewritten in a loop would push all other changes out, and every client of its kind would have to
list again. So where large changes take most of the space, they lose their contents first, and keep what selectors need.
Only a client that selects such a change gets CompactedError.
"""

import bisect
from collections import deque
from collections.abc import Iterable, Iterator
from itertools import islice, takewhile
from operator import attrgetter

from windlass.errors import CompactedError
from windlass.store.cache.cached import CacheChange, ChangeEvents

HISTORY_CHANGES = 8192
HISTORY_BYTES = 32 << 20
MIN_HISTORY_CHANGES = 100
"""This many changes never expire, as in Kubernetes, so that a client without bookmarks can resume on a quiet kind."""
LARGE_CHANGE_BYTES = 32 << 10
_REVISION = attrgetter("revision")


class KindHistory:
    """Has every change after the revision `start`."""

    def __init__(self) -> None:
        self._changes: deque[CacheChange] = deque()
        self._large: deque[CacheChange] = deque()
        """Those of the changes that are large and still have their contents."""
        self._large_bytes = 0
        self._replayed: dict[int, ChangeEvents] = {}
        """The encoded events of replayed changes. After a network failure, many watchers replay the same ones."""
        self.size_bytes = 0
        self.start = 0

    def __len__(self) -> int:
        return len(self._changes)

    @property
    def last_revision(self) -> int:
        """A revision after which nothing has changed."""
        return self._changes[-1].revision if self._changes else self.start

    def append(self, change: CacheChange) -> None:
        """Add the next change."""
        self._changes.append(change)
        self.size_bytes += change.size
        if change.size >= LARGE_CHANGE_BYTES:
            self._large.append(change)
            self._large_bytes += change.size
        if len(self._changes) > HISTORY_CHANGES:
            self.drop_oldest()
        while self.size_bytes > HISTORY_BYTES:
            self.shrink()

    def after(self, revision: int) -> Iterator[CacheChange]:
        """Return the changes after a revision, oldest first. Raises CompactedError."""
        self._check(revision)
        return islice(self._changes, bisect.bisect_right(self._changes, revision, key=_REVISION), None)

    def back_to(self, revision: int) -> list[CacheChange]:
        """Return the changes after a revision, newest first. Raises CompactedError."""
        self._check(revision)
        return list(takewhile(lambda change: change.revision > revision, reversed(self._changes)))

    def newest(self, count: int) -> Iterator[CacheChange]:
        """Return the latest changes, newest first."""
        return islice(reversed(self._changes), count)

    def events_of(self, change: CacheChange) -> ChangeEvents:
        """Return the events of a change, which its watchers share while it is in the history."""
        events = self._replayed.get(change.revision)
        if events is None or events.change is not change:
            events = ChangeEvents(change)
            if self._has(change):  # otherwise nothing would remove it again
                self._replayed[change.revision] = events
        return events

    def shrink(self) -> None:
        """Free the memory of one change."""
        if 2 * self._large_bytes > self.size_bytes:
            self._strip_oldest_large()
        else:
            self.drop_oldest()

    def expire(self, revision: int) -> None:
        """Discard the changes up to a revision, except for the newest few, which lose their contents if large."""
        while len(self._changes) > MIN_HISTORY_CHANGES and self._changes[0].revision <= revision:
            self.drop_oldest()
        while self._large and self._large[0].revision <= revision:
            self._strip_oldest_large()

    def drop_oldest(self) -> None:
        """Discard one change."""
        dropped = self._changes.popleft()
        if self._large and self._large[0] is dropped:
            self._large_bytes -= self._large.popleft().size
        self._replayed.pop(dropped.revision, None)
        self.size_bytes -= dropped.size
        self.start = max(self.start, dropped.revision)

    def _strip_oldest_large(self) -> None:
        change = self._large.popleft()
        self._large_bytes -= change.size
        stripped = change.stripped()  # a copy, because a watcher may be replaying the change
        self._changes[self._index(change)] = stripped
        self._replayed.pop(change.revision, None)
        self.size_bytes += stripped.size - change.size

    def _has(self, change: CacheChange) -> bool:
        if change.revision <= self.start:
            return False
        return change.size < LARGE_CHANGE_BYTES or change in self._large

    def _index(self, change: CacheChange) -> int:
        return bisect.bisect_left(self._changes, change.revision, key=_REVISION)

    def _check(self, revision: int) -> None:
        if revision < self.start:
            raise CompactedError(f"history begins after revision {self.start}")


def limit_together(histories: Iterable[KindHistory], max_bytes: int) -> None:
    """Give each history an equal share of the bytes, and what a small one does not need to the larger ones."""
    ordered = sorted(histories, key=attrgetter("size_bytes"))
    for index, history in enumerate(ordered):
        share_bytes = max_bytes // (len(ordered) - index)
        while history.size_bytes > share_bytes:
            history.shrink()
        max_bytes -= history.size_bytes
