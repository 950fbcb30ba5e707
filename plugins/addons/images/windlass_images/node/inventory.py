"""The record of the layers that a node has received, by namespace. If it is lost, layers are downloaded again."""

import json
from collections.abc import Container, Sequence
from contextlib import suppress
from pathlib import Path

from windlass.plugin.hostfs.files import read_or_empty, write_atomically


def _count_shared(layers: Sequence[str], others: Sequence[str]) -> int:
    """Return how many of the lowest layers two images have in common."""
    count = 0
    for layer, other in zip(layers, others, strict=False):
        if layer != other:
            break
        count += 1
    return count


class Inventory:
    """Maps the name of each imported image to the UID of its namespace, followed by its layers' digests. Blocks."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._images: dict[str, list[str]] = {}
        with suppress(ValueError):
            self._images = json.loads(read_or_empty(path))

    def __contains__(self, name: object) -> bool:
        return name in self._images

    def best_base(self, owner: str, diff_ids: Sequence[str], present: Container[str]) -> tuple[int, str]:
        """Return how many of the lowest layers a present image of the same namespace has, at most, and its name."""
        shared = [
            (_count_shared(layers, diff_ids), name)
            for name, (image_owner, *layers) in self._images.items()
            if image_owner == owner and name in present
        ]
        return max(shared, default=(0, ""))

    def add(self, name: str, owner: str, diff_ids: Sequence[str], present: Container[str]) -> None:
        """Record an image, and forget those that the runtime has removed. Raises OSError."""
        kept = {other: entry for other, entry in self._images.items() if other in present}
        self._images = kept | {name: [owner, *diff_ids]}
        write_atomically(self._path, json.dumps(self._images))
