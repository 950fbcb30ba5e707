"""Reads and fills block volumes. restic does not read devices, so such a backup has one file, the device's image.

Each piece of a device has a call of its own, because a thread cannot be cancelled.
"""

import os
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from windlass import Obj
from windlass.plugin.hostfs.files import sync_file
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_backups.names import MAX_PAUSE_SECONDS
from windlass_backups.node.task import Task, TaskError
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_hostlib.copying.content import update_range
from windlass_hostlib.copying.mirror import Mirrored, Pause, remove_mirrors

IMAGE = "device.img"
PIECE_BYTES = 8 << 20


def size_of(device: Path) -> int:
    """Return a device's size in bytes. Blocks."""
    with device.open("rb") as file:
        return file.seek(0, os.SEEK_END)


@asynccontextmanager
async def mirror(device: Path, directory: Path, pause: Pause, *, is_live: bool) -> AsyncIterator[Mirrored]:
    """Provide a directory with a sparse image of the device as it was inside `pause()`, until the block ends."""
    image = directory / IMAGE
    try:
        await in_own_thread(directory.mkdir)
        if not is_live:
            seconds = await _update(device, image)
            if seconds > MAX_PAUSE_SECONDS:  # only the first pass writes everything
                seconds = await _update(device, image)
            if seconds > MAX_PAUSE_SECONDS:
                advice = "Stop its pods for the backup, or use a CSI driver with snapshots"
                raise TaskError("CopyFailed", f"reading the device takes {seconds:.0f} s, too long to pause. {advice}")
        async with pause():
            seconds = await _update(device, image)
        if await is_blank(image):  # the backup is then empty, so it does not replace one with data unnoticed
            await in_own_thread(image.unlink)
        yield Mirrored(seconds)
    finally:
        await remove_mirrors(directory)


async def _update(device: Path, image: Path) -> float:
    """Bring an image up to date, and return the seconds that it took."""
    started = time.monotonic()
    size_bytes = await in_own_thread(size_of, device)
    await in_own_thread(image.touch, 0o600)
    await in_own_thread(os.truncate, image, size_bytes)
    for start in range(0, size_bytes, PIECE_BYTES):
        await in_own_thread(_update_piece, device, image, range(start, min(start + PIECE_BYTES, size_bytes)))
    return time.monotonic() - started


def _update_piece(device: Path, image: Path, piece: range) -> None:
    with device.open("rb") as source, image.open("r+b") as copy:
        update_range(source.fileno(), copy.fileno(), piece)


async def is_blank(device: Path) -> bool:
    """Return whether a device or its image has only zeros."""
    for start in range(0, await in_own_thread(size_of, device), PIECE_BYTES):
        if not await in_own_thread(_is_blank_piece, device, start):
            return False
    return True


def _is_blank_piece(device: Path, start: int) -> bool:
    with device.open("rb") as file:
        data = os.pread(file.fileno(), PIECE_BYTES, start)
    return data == bytes(len(data))


async def fill(task: Task, repository: Repository, snapshot: Snapshot) -> Obj:
    """Write a backup's image to the task's device, and return what is added to the status."""
    device = task.directory()
    with device.open("r+b") as file:
        await repository.dump(snapshot, IMAGE, file.fileno(), task.note_progress)
        await in_own_thread(sync_file, device)
    return {}
