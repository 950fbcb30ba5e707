"""Reads, tails and follows a CRI log file, with bounded memory whatever its content."""

import asyncio
import contextlib
import os
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.aio import first
from windlass.clock import parse_rfc3339
from windlass.plugin.interfaces.runtime import LogLine
from windlass_hostlib.workers import DirectoryWatch
from windlass_runtime.log_lines import ROTATED_OUT
from windlass_runtime.process.crilog import MAX_FILES, MAX_PIECE, open_log, parse_line, rotated

CHUNK = 256 * 1024
MAX_RAW_LINE_BYTES = MAX_PIECE + 256
"""The maximum length of a line that `LogWriter` writes. Longer lines are skipped."""
BATCH = 1000
TAIL_CHUNK = 64 * 1024
TAIL_BYTES = 64 << 20
"""How far from its end a file is searched for the last lines. A file that another program wrote may have any size."""
CLOCK_TICK_NANOSECONDS = 10_000_000
"""The times that one rename gives to two files may differ by this much."""


def _seconds(stamp: str) -> float:
    """Parse a timestamp into Unix seconds; 0 if it is invalid."""
    try:
        return parse_rfc3339(stamp).timestamp()
    except ValueError:
        return 0.0


def _has_gap(current: os.stat_result, oldest: os.stat_result) -> bool:
    """Return whether a file is missing between a deleted one and the oldest that is left.

    A rotation deletes a file by renaming its successor over it. So a file that was renamed later is not its successor.
    """
    return current.st_nlink == 0 and oldest.st_ctime_ns > current.st_ctime_ns + CLOCK_TICK_NANOSECONDS


def _seek_to_last(file: int, count: int) -> int:
    """Move to the start of a file's last `count` complete lines. Return how many must come from older files."""
    size = end = os.lseek(file, 0, os.SEEK_END)
    while end > 0:
        if size - end >= TAIL_BYTES:
            return 0
        start = max(end - TAIL_CHUNK, 0)
        chunk = os.pread(file, end - start, start)
        # Each line break ends a line, and the one before the first wanted line is needed too.
        before, *pieces = chunk.rsplit(b"\n", count + 1)
        if pieces:
            os.lseek(file, start + len(before) + 1, os.SEEK_SET)
        if len(pieces) > count:
            return 0
        count -= len(pieces)
        end = start
    os.lseek(file, 0, os.SEEK_SET)
    return count


class LogReader:
    """Reads a log's complete lines from the last position, from its oldest rotated file on, and across rotations.

    A symlink or a FIFO counts as empty.
    """

    def __init__(self, path: Path) -> None:
        self.has_gap = False
        """Whether reading has stopped, because rotation has deleted the next file."""
        self._path = path
        self._file = -1
        self._newer: list[int] = []
        """The open files that follow, the newest first."""
        self._rest = b""

    def skip_to_last(self, count: int) -> None:
        """Let the first `read` start at the last `count` lines. The earlier ones are not read."""
        self._newer = self._open_newer()
        for index, file in enumerate(self._newer):
            count = _seek_to_last(file, count)
            if not count:
                for older in self._newer[index + 1 :]:
                    os.close(older)
                del self._newer[index + 1 :]
                return

    def read(self) -> Iterator[LogLine]:
        """Yield the lines that have been completed since the last call."""
        while True:
            self._newer = self._newer or self._open_newer()
            if self._file >= 0:
                yield from self._drain()  # only now is it certain that a rotated file has all its lines
            if self.has_gap or not self._newer:
                return
            self._advance()

    def _open_newer(self) -> list[int]:
        """Open the files that are newer than the current one. Once open, no rotation can rename or remove them.

        A rotation meanwhile moves files in the direction of this search, so none is missed.
        """
        current = os.fstat(self._file) if self._file >= 0 else None
        found = dict[int, int]()
        for path in (self._path, *(rotated(self._path, number) for number in range(1, MAX_FILES * 4 + 1))):
            with contextlib.suppress(OSError):
                file = open_log(path, os.O_RDONLY)
                status = os.fstat(file)
                # The current file has no name if it was rotated out, or if a user has removed it.
                is_older = current and path != self._path and status.st_mtime_ns < current.st_mtime_ns
                is_read = is_older or (current and status.st_ino == current.st_ino)
                if is_read or found.setdefault(status.st_ino, file) != file:
                    os.close(file)
                if is_read:
                    return list(found.values())
        files = list(found.values())
        if current and len(files) > 1:
            self.has_gap = _has_gap(os.fstat(self._file), os.fstat(files[-1]))
        return files

    def _advance(self) -> None:
        if self._file >= 0:
            os.close(self._file)
        self._file = self._newer.pop()
        self._rest = b""

    def _drain(self) -> Iterator[LogLine]:
        while chunk := os.read(self._file, CHUNK):
            *whole, rest = (self._rest + chunk).split(b"\n")
            self._rest = rest if len(rest) <= MAX_RAW_LINE_BYTES else b"x" * MAX_RAW_LINE_BYTES
            for raw in whole:
                parsed = parse_line(raw) if len(raw) < MAX_RAW_LINE_BYTES else None
                if parsed is not None:
                    stamp, stream, content, complete = parsed
                    yield LogLine(stamp, stream, content + (b"\n" if complete else b""))

    def close(self) -> None:
        """Close the files."""
        for file in (self._file, *self._newer):
            if file >= 0:
                os.close(file)
        self._file = -1
        self._newer = []
        self._rest = b""


@dataclass(frozen=True, slots=True)
class LineSelection:
    """Selects the lines since a time in Unix seconds, and of those the last `tail`; -1 selects all.

    As in the kubelet, each piece of a long line counts as a line.
    """

    since: float = 0.0
    tail: int = -1

    def of(self, lines: Iterator[LogLine]) -> Iterator[LogLine]:
        """Yield the selected lines."""
        wanted = (line for line in lines if self.since <= 0 or _seconds(line.timestamp) >= self.since)
        yield from wanted if self.tail < 0 else deque(wanted, maxlen=self.tail)


async def read_log(
    path: Path, wanted: LineSelection, *, watch: DirectoryWatch | None, exited: Callable[[], Awaitable[None]]
) -> AsyncIterator[LogLine]:
    """Yield the log, rotated files first. With a `watch` of its directory, follow it until `exited` returns.

    Raises RuntimeDriverError where rotation has deleted unread lines.
    """
    reader = LogReader(path)
    try:
        with watch.changes(str(path.parent)) if watch else contextlib.nullcontext() as changed:
            if wanted.tail >= 0:
                await asyncio.to_thread(reader.skip_to_last, wanted.tail)
            lines = wanted.of(reader.read())
            is_over = False
            while True:
                while batch := await asyncio.to_thread(list, islice(lines, BATCH)):
                    for line in batch:
                        yield line
                if reader.has_gap:
                    raise RuntimeDriverError(ROTATED_OUT)
                if changed is None or is_over:
                    return
                is_over = 0 in await first(exited(), changed.wait())
                changed.clear()
                lines = reader.read()
    finally:
        reader.close()
