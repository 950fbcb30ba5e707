"""Detects changes in directories without polling, with inotify."""

import asyncio
import contextlib
import os
import struct
from collections.abc import Callable, Iterator

from windlass.libc import checked, libc

_EVENT = struct.Struct("=iIII")
_IN_MODIFY = 0x2
_IN_CLOSE_WRITE = 0x8
_IN_MOVED_TO = 0x80
_IN_CREATE = 0x100


class DirectoryWatch:
    """Watches directories with one inotify descriptor. Use only one kind of watch. Each raises OSError."""

    def __init__(self) -> None:
        self._descriptor = -1
        self._callbacks: dict[int, list[Callable[[], None]]] = {}

    @contextlib.contextmanager
    def changes(self, path: str) -> Iterator[asyncio.Event]:
        """Yield an event that is set at each change. Clear it before reading the directory."""
        event = asyncio.Event()
        with self._watching(path, _IN_MODIFY | _IN_CREATE | _IN_MOVED_TO, event.set):
            yield event

    def closes(self, path: str, callback: Callable[[], None]) -> contextlib.AbstractContextManager[None]:
        """Call back whenever a writer closes a file in a directory, as it does to rotate a log."""
        return self._watching(path, _IN_CLOSE_WRITE, callback)

    def writes(self, path: str, callback: Callable[[], None]) -> contextlib.AbstractContextManager[None]:
        """Call back whenever a file is modified."""
        return self._watching(path, _IN_MODIFY, callback)

    @contextlib.contextmanager
    def _watching(self, path: str, mask: int, callback: Callable[[], None]) -> Iterator[None]:
        if self._descriptor < 0:
            self._descriptor = checked(libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC), "inotify_init")
            asyncio.get_running_loop().add_reader(self._descriptor, self._read)
        watch = checked(libc.inotify_add_watch(self._descriptor, os.fsencode(path), mask), f"inotify {path}")
        self._callbacks.setdefault(watch, []).append(callback)
        try:
            yield
        finally:
            self._callbacks[watch].remove(callback)
            if not self._callbacks[watch]:
                del self._callbacks[watch]
                if self._descriptor >= 0:
                    libc.inotify_rm_watch(self._descriptor, watch)  # fails if it was removed with its directory

    def _read(self) -> None:
        with contextlib.suppress(BlockingIOError):
            data = os.read(self._descriptor, 64 * 1024)
            offset = 0
            while offset < len(data):
                watch, _, _, length = _EVENT.unpack_from(data, offset)
                offset += _EVENT.size + length
                for callback in self._callbacks.get(watch, ()):
                    callback()

    def close(self) -> None:
        """Wake all waiters and stop."""
        if self._descriptor >= 0:
            asyncio.get_running_loop().remove_reader(self._descriptor)
            os.close(self._descriptor)
            self._descriptor = -1
        for callbacks in self._callbacks.values():
            for callback in callbacks:
                callback()
