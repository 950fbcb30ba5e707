"""Cached objects in list order, with snapshots that do not copy them.

A list needs the objects of one revision while writes go on. Copying 50,000 references would block the event loop for
several milliseconds, so the objects are kept in pages, and a write copies its page if a snapshot may share it.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from itertools import accumulate, chain
from operator import attrgetter
from typing import Any

from windlass.store.cache.cached import CachedObject

PAGE_SIZE = 128
"""A page that exceeds this size is split in two."""
position_of = attrgetter("position")


class Snapshot(Sequence[CachedObject]):
    """An immutable sequence of objects. A slice is again a Snapshot, and has no step."""

    def __init__(self, pages: Sequence[list[CachedObject]] = ()) -> None:
        self._pages = pages
        self._starts = [0, *accumulate(map(len, pages))]

    def __len__(self) -> int:
        return self._starts[-1]

    def __iter__(self) -> Iterator[CachedObject]:
        return chain.from_iterable(self._pages)

    def __getitem__(self, index: Any) -> Any:
        wanted = range(len(self))[index]
        if isinstance(wanted, int):
            page = bisect_right(self._starts, wanted) - 1
            return self._pages[page][wanted - self._starts[page]]
        if not wanted:
            return Snapshot()
        first = bisect_right(self._starts, wanted.start) - 1
        last = bisect_left(self._starts, wanted.stop) - 1
        pages = [*self._pages[first : last + 1]]
        pages[-1] = pages[-1][: wanted.stop - self._starts[last]]
        pages[0] = pages[0][wanted.start - self._starts[first] :]
        return Snapshot(pages)


class OrderedObjects:
    """A set of objects, sorted by `position`."""

    def __init__(self) -> None:
        self._pages: list[list[CachedObject]] = [[]]
        self._bounds: list[str] = []
        """The lowest position that belongs in each page after the first."""
        self._unshared: set[int] = set()
        """The ids of the pages that were created after the last snapshot."""

    def put(self, new: CachedObject) -> None:
        """Add an object, or replace the one with its position."""
        number, page, index = self._locate(new.position)
        if index < len(page) and page[index].position == new.position:
            page[index] = new
        else:
            page.insert(index, new)
        if len(page) > PAGE_SIZE:
            self._pages.insert(number + 1, page[PAGE_SIZE // 2 :])
            self._bounds.insert(number, page[PAGE_SIZE // 2].position)
            del page[PAGE_SIZE // 2 :]

    def remove(self, position: str) -> None:
        """Remove an object, which must exist."""
        number, page, index = self._locate(position)
        del page[index]
        if not page and self._bounds:
            self._unshared.discard(id(page))
            del self._pages[number], self._bounds[max(number - 1, 0)]

    def snapshot(self, namespace: str = "") -> Snapshot:
        """Return the objects of a namespace, or all, as they are now."""
        self._unshared.clear()
        if not namespace:
            return Snapshot(self._pages[:])
        low = f"{namespace}/"
        high = f"{namespace}0"  # "0" follows "/"
        pages = self._pages[bisect_right(self._bounds, low) : bisect_right(self._bounds, high) + 1]
        pages[-1] = pages[-1][: bisect_left(pages[-1], high, key=position_of)]
        pages[0] = pages[0][bisect_left(pages[0], low, key=position_of) :]
        return Snapshot(pages)

    def _locate(self, position: str) -> tuple[int, list[CachedObject], int]:
        """Return the number of a position's page, that page ready to be changed, and the index in it."""
        number = bisect_right(self._bounds, position)
        page = self._pages[number]
        if id(page) not in self._unshared:
            page = self._pages[number] = page[:]
            self._unshared.add(id(page))
        return number, page, bisect_left(page, position, key=position_of)
