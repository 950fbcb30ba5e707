"""Finds the files that a build backend has used. `frontend` loads it inside the image, so it has the same limits.

A cached build stays valid until one of these files changes. Two counts are compared for each file. inotify reports how
often any process has opened it, which includes compilers and shell commands. An audit hook sees the openings of this
process with their call stacks, and so counts those that only copy the file towards the wheel.
"""

# The audit hook runs for every opened file, and pathlib is too slow for that.
# ruff: noqa: PTH100, PTH112, PTH118, PTH120, PTH208
from __future__ import annotations

import contextlib
import os
import re
import struct
import sys
import threading
import zipfile
from collections import Counter
from types import FrameType
from typing import Any

IN_OPEN = 0x20
IN_CLOSE = 0x18
"""Without these events between them, inotify would merge two openings of a file."""
IN_Q_OVERFLOW = 0x4000
EVENT = struct.Struct("iIII")
FILE_LIBRARIES = re.compile(r"(shutil|pathlib|zipfile)\b")
COPYING_MODULES = re.compile(
    r"(setuptools|distutils|wheel|hatchling|flit_core|poetry|pdm|mesonpy|scikit_build_core)\b.*(file_util|wheel|wheelfile|_pathutil)"
)


class Readings:
    """Finds the files that any process has opened more often than the backend has copied them.

    A backend opens every module to pack it. That does not make the module an input, but any further use of the module
    or of an intermediate copy does. An unknown way of copying counts as a use, which only costs time.

    `is_complete` is false if an opening may have been missed. Every file must then count as an input.
    """

    def __init__(self, tops: list[str]) -> None:
        self.opened: Counter[str] = Counter()
        self.is_complete = False
        self._copied: Counter[str] = Counter()
        self._directories: dict[int, str] = {}
        self._lock = threading.Lock()
        with contextlib.suppress(ImportError, OSError):
            import ctypes  # noqa: PLC0415 - some images lack it

            self._libc = ctypes.CDLL(None)
            self._descriptor = self._libc.inotify_init1(os.O_CLOEXEC | os.O_NONBLOCK)
            self.is_complete = True
            for directory in [path for top in tops for path, _, _ in os.walk(top)]:
                self._watch(directory)
            os.listdir(tops[0])
            self._drain()
            if not self.opened:  # the file system reports nothing
                self.is_complete = False
            sys.addaudithook(self._audit)

    def used(self) -> set[str]:
        """Return the absolute paths so far."""
        self._drain()
        return set(self.opened - self._copied)

    def is_copied_once(self, source: str) -> bool:
        """Return whether a source file was opened for one copy only. A second one has another name."""
        path = os.path.abspath(source)
        return self.opened[path] == 1 and self._copied[path] == 1

    def _watch(self, directory: str) -> None:
        watch = self._libc.inotify_add_watch(self._descriptor, os.fsencode(directory), IN_OPEN | IN_CLOSE)
        self._directories[watch] = directory
        if watch < 0 and os.path.isdir(directory):
            self.is_complete = False

    def _audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event in ("open", "os.scandir", "os.listdir"):
            self._drain()  # the kernel's queue is short
        # Only `os.open` has no mode. It would count a file twice when it is the opener of `open`.
        if event != "open" or not arguments[1] or isinstance(arguments[0], int):
            return
        if is_copying(sys._getframe().f_back):  # noqa: SLF001 - it is documented
            path = os.path.realpath(os.fsdecode(arguments[0]))
            self._watch(os.path.dirname(path))
            self._copied[path] += 1

    def _drain(self) -> None:
        with self._lock, contextlib.suppress(BlockingIOError):
            while self.is_complete:
                events = os.read(self._descriptor, 1 << 16)
                offset = 0
                while offset < len(events):
                    watch, mask, _, size = EVENT.unpack_from(events, offset)
                    offset += EVENT.size + size
                    if mask & IN_Q_OVERFLOW:
                        self.is_complete = False
                    elif mask & IN_OPEN:
                        name = os.fsdecode(events[offset - size : offset].rstrip(b"\0"))
                        self.opened[os.path.join(self._directories[watch], name)] += 1


def is_copying(frame: FrameType | None) -> bool:
    """Return whether the code that opens a file is moving it towards the wheel."""
    while frame and FILE_LIBRARIES.match(frame.f_globals.get("__name__", "")):
        archive = frame.f_locals.get("self")
        if isinstance(archive, zipfile.ZipFile) and str(archive.filename).endswith(".whl"):
            return True
        frame = frame.f_back
    return bool(frame and COPYING_MODULES.fullmatch(frame.f_globals.get("__name__", "")))
