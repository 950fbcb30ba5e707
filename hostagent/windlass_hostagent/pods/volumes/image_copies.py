"""The files of image volumes: one copy of each image in `image-volumes/KEY`, which its pods share.

`pods/UID/image-volumes/VOLUME` has the key of the copy that a pod uses. So a pod keeps its files when the tag moves,
the image is collected or the agent restarts. A copy is removed when no such record names it. It has the suffix
`.partial` while it is written or removed.
"""

import asyncio
import hashlib
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from weakref import WeakValueDictionary

from windlass.aio import offload
from windlass.logs import get_logger
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import read_or_empty, write_atomically

DIRECTORY = "image-volumes"
PARTIAL = ".partial"
log = get_logger(__name__)


class ImageCopies:
    """The copies of one node."""

    def __init__(self, data_dir: Path) -> None:
        self._root = data_dir / DIRECTORY
        self._pods = data_dir / "pods"
        self._removing = asyncio.Lock()
        """Large trees must not occupy all threads of `offload`, which pods need to start."""
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def lock(self, key: str) -> asyncio.Lock:
        """Return the lock of a copy by its key, or of a pod's records by its UID."""
        return self._locks.setdefault(key, asyncio.Lock())

    def find(self, uid: str, volume: str) -> Path | None:
        """Return the copy that a pod has been given for a volume, or None."""
        key = read_or_empty(self._pods / uid / DIRECTORY / volume)
        return self._root / key if key.isalnum() and (self._root / key).is_dir() else None

    async def provide(self, uid: str, volume: str, image_id: str, unpack: Callable[[str], Awaitable[None]]) -> Path:
        """Give a pod the copy of an image.

        If there is none, `unpack` fills a directory. Raises its errors and OSError.
        """
        key = hashlib.sha256(image_id.encode()).hexdigest()
        copy = self._root / key
        async with self.lock(key):
            if not copy.is_dir():
                await self._create(copy, unpack)
            await offload(partial(write_atomically, self._pods / uid / DIRECTORY / volume, key, sync=True))
        return copy

    async def _create(self, copy: Path, unpack: Callable[[str], Awaitable[None]]) -> None:
        self._root.mkdir(mode=0o700, parents=True, exist_ok=True)  # the node's users must not run set-user-ID files
        unfinished = copy.with_suffix(PARTIAL)
        await offload(trees.remove, str(unfinished))
        unfinished.mkdir()
        unfinished.chmod(0o755)
        try:
            await unpack(str(unfinished))
            unfinished.rename(copy)
        finally:
            await offload(trees.remove, str(unfinished))

    async def release(self, uid: str) -> None:
        """End a pod's use of its copies. Safe to repeat. Raises OSError."""
        trees.remove(str(self._pods / uid / DIRECTORY))
        await self.collect()

    async def collect(self) -> None:
        """Remove the copies that no pod uses. A failure is logged, and retried at the next call."""
        for key in {entry.stem for entry in self._root.glob("*")}:
            if self.lock(key).locked():
                continue
            try:
                async with self.lock(key), self._removing:
                    await offload(self._remove_if_unused, key)
            except OSError as error:
                log.warning("image_volume_kept", key=key, error=str(error))

    def _remove_if_unused(self, key: str) -> None:
        copy = self._root / key
        unfinished = copy.with_suffix(PARTIAL)
        trees.remove(str(unfinished))
        is_used = any(record.read_text() == key for record in self._pods.glob(f"*/{DIRECTORY}/[!.]*"))
        if copy.exists() and not is_used:
            copy.rename(unfinished)
            trees.remove(str(unfinished))
