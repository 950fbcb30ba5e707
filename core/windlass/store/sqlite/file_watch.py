"""Detect writes to a file without polling, with Linux inotify."""

import asyncio
import ctypes
import os
from collections.abc import Callable
from pathlib import Path

from windlass.libc import libc
from windlass.logs import get_logger

_IN_MODIFY = 0x2
log = get_logger(__name__)


class FileWatch:
    """Calls back on the event loop after writes to a file. Without inotify it reports that and never calls back."""

    def __init__(self, path: Path, on_write: Callable[[], None]) -> None:
        self._on_write = on_write
        self._loop = asyncio.get_running_loop()
        try:
            self._descriptor = int(libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC))
            watched = libc.inotify_add_watch(self._descriptor, os.fsencode(path), _IN_MODIFY) >= 0
        except AttributeError:
            self._descriptor = -1
            watched = False
        if watched:
            self._loop.add_reader(self._descriptor, self._on_readable)
        else:
            log.warning("no_file_notification", path=str(path), error=os.strerror(ctypes.get_errno()))

    def close(self) -> None:
        """Stop listening. Idempotent."""
        if self._descriptor >= 0:
            self._loop.remove_reader(self._descriptor)
            os.close(self._descriptor)
            self._descriptor = -1

    def _on_readable(self) -> None:
        os.read(self._descriptor, 4096)
        self._on_write()
