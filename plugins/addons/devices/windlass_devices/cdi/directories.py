"""Finds the files of specifications, and notices when they change. This is all that runs on a node without any."""

import asyncio
import ctypes
import os
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from pathlib import Path

_IN_ATTRIB = 0x4
_IN_CLOSE_WRITE = 0x8
_IN_MOVED_FROM = 0x40
_IN_MOVED_TO = 0x80
_IN_CREATE = 0x100
_IN_DELETE = 0x200
_IN_MOVE_SELF = 0x800
_IN_MASK_ADD = 0x2000_0000
_APPEARS = _IN_CREATE | _IN_MOVED_TO
_CHANGES = _APPEARS | _IN_ATTRIB | _IN_CLOSE_WRITE | _IN_MOVED_FROM | _IN_DELETE | _IN_MOVE_SELF


def specification_files(directory: str) -> list[Path]:
    """Return the JSON and YAML files of a directory, which need not exist. Raises OSError."""
    try:
        return sorted(path for path in Path(directory).iterdir() if path.suffix in (".json", ".yaml"))
    except FileNotFoundError:
        return []


async def watch_directories(
    directories: Sequence[str], changed: asyncio.Event, poll_seconds: Callable[[], float | None]
) -> AsyncIterator[None]:
    """Yield at once, after `poll_seconds()`, and when `changed` is set, which a change of a directory does.

    Return if inotify is unavailable.
    """
    libc = ctypes.CDLL(None)
    descriptor = libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC) if hasattr(libc, "inotify_init1") else -1
    if descriptor < 0:
        return

    def on_readable() -> None:
        os.read(descriptor, 1 << 16)
        changed.set()

    loop = asyncio.get_running_loop()
    loop.add_reader(descriptor, on_readable)
    try:
        while True:
            for directory in directories:
                if not _watch(libc, descriptor, Path(directory)):
                    return
            yield
            with suppress(TimeoutError):
                async with asyncio.timeout(poll_seconds()):
                    await changed.wait()
            changed.clear()
    finally:
        loop.remove_reader(descriptor)
        os.close(descriptor)


def _watch(libc: ctypes.CDLL, descriptor: int, directory: Path) -> bool:
    """Watch a directory, or while it is missing its closest ancestor. Return whether that succeeded."""
    watched = None
    while True:
        closest = next(filter(os.path.exists, (directory, *directory.parents)))
        if closest == watched:
            return True
        events = _CHANGES if closest == directory else _APPEARS
        if libc.inotify_add_watch(descriptor, os.fsencode(closest), events | _IN_MASK_ADD) < 0:
            return False
        watched = closest  # the loop checks that no closer one was created before the watch began
