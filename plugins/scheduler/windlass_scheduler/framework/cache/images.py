"""Which nodes have which images: an index by image name, and columns for the images that pods use."""

from collections import OrderedDict
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from windlass.plugin.interfaces.arrays import Counts

CACHE_SIZE = 64
"""How many columns are kept; the others are rebuilt from the index on demand."""


def normalized(image: str) -> str:
    """Return an image name as nodes report it, with a tag."""
    return image if ":" in image.rpartition("/")[2] or "@" in image else f"{image}:latest"


def _sizes(images: Sequence[Mapping[str, Any]]) -> dict[str, int]:
    """Return the sizes of a node's images in bytes, by name. The first entry with a name wins."""
    sizes = {name: int(image.get("sizeBytes") or 0) for image in reversed(images) for name in image.get("names") or ()}
    return {name: size for name, size in sizes.items() if size > 0}


class ImageColumns:
    """The images of all rows."""

    def __init__(self) -> None:
        self._rows: dict[int, Sequence[Mapping[str, Any]]] = {}
        self._by_name: dict[str, dict[int, int]] = {}
        self._columns: OrderedDict[str, Counts] = OrderedDict()

    def set_row(self, row: int, images: Sequence[Mapping[str, Any]]) -> bool:
        """Record a node's images. Return whether they changed."""
        before = self._rows.get(row, ())
        self._rows[row] = images
        if images == before:
            return False
        old = _sizes(before)
        new = _sizes(images)
        for name, _ in old.items() ^ new.items():
            self._columns.pop(name, None)
            rows = self._by_name.setdefault(name, {})
            if name in new:
                rows[row] = new[name]
            else:
                del rows[row]
                if not rows:
                    del self._by_name[name]
        return old != new

    def count(self, image: str) -> int:
        """Return how many rows have an image."""
        return len(self._by_name.get(normalized(image), ()))

    def column(self, image: str, size: int) -> Counts:
        """Return an image's size in bytes for at least `size` rows, 0 where it is absent."""
        name = normalized(image)
        column = self._columns.get(name)
        if column is None or len(column) < size:
            rows = self._by_name.get(name, {})
            column = self._columns[name] = np.zeros(size, dtype=np.int64)
            column[np.fromiter(rows, np.intp, len(rows))] = np.fromiter(rows.values(), np.int64, len(rows))
            if len(self._columns) > CACHE_SIZE:
                self._columns.popitem(last=False)
        return column
