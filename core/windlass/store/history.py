"""The newest changes of a store, in memory."""

from collections import deque
from itertools import takewhile

from windlass.store.interface import Change


class History:
    """Has every change after the revision `start`, and drops the oldest to stay within both limits."""

    def __init__(self, max_changes: int, max_bytes: int) -> None:
        self._changes: deque[Change] = deque()
        self._max_changes = max_changes
        self._max_bytes = max_bytes
        self._size_bytes = 0
        self.start = 0

    def append(self, change: Change) -> None:
        """Add the next change."""
        self._changes.append(change)
        self._size_bytes += len(change.value)
        while len(self._changes) > self._max_changes or self._size_bytes > self._max_bytes:
            self._drop_oldest()

    def after(self, revision: int) -> list[Change]:
        """Return the changes after a revision, oldest first. It reads from the end, where most watchers are."""
        newest_first = list(takewhile(lambda change: change.revision > revision, reversed(self._changes)))
        return newest_first[::-1]

    def trim(self, keep: int) -> None:
        """Drop all but the newest changes."""
        while len(self._changes) > keep:
            self._drop_oldest()

    def restart(self, revision: int) -> None:
        """Drop all changes, and begin after a revision."""
        self.trim(0)
        self.start = revision

    def _drop_oldest(self) -> None:
        dropped = self._changes.popleft()
        self._size_bytes -= len(dropped.value)
        self.start = dropped.revision
