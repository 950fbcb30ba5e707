"""Reads a whole log from the files of Docker's log driver `json-file`.

The daemon decodes each entry and sends it with a write of its own, which costs several times as much. It remains the
reader wherever the files may not be complete: if they are compressed, unreadable, or rotated while they are opened.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

import orjson

from windlass.plugin.interfaces.runtime import LogLine
from windlass_runtime.docker.translate import LOG_FILES
from windlass_runtime.process.crilog import open_log, rotated

BATCH_BYTES = 256 << 10
"""More than any entry: Docker splits lines at 16 KiB, and JSON may need six bytes for one."""
STAMP_LENGTH = len("2030-01-01T00:00:00.000000000Z")
DAMAGED = LogLine("", "stderr", b"skipped a damaged entry in Docker's log file\n")
"""Takes the place of an entry that a power failure or a full disk has cut off."""


class OpenFile(NamedTuple):
    """A file of a log. What is written after its first `size` bytes is not read, so that every read ends."""

    file: BinaryIO
    inode: int
    size: int


def open_files(path: Path) -> list[OpenFile]:
    """Open a log's files, oldest first. Return none if the daemon has to read them. Blocks."""
    older = [rotated(path, number) for number in range(1, LOG_FILES)]
    found: list[OpenFile] = []
    with suppress(OSError):
        _add(found, path)
        for one in older:  # in the direction in which a rotation moves them, so that none is missed
            with suppress(FileNotFoundError):
                _add(found, one)
        is_compressed = any(os.path.lexists(f"{one}.gz") for one in older)  # the daemon's `log-opts` can turn it on
        if not is_compressed and path.stat().st_ino == found[0].inode:
            return found[::-1]
    close_files(found)
    return []


def _add(found: list[OpenFile], path: Path) -> None:
    file = os.fdopen(open_log(path, os.O_RDONLY), "rb")
    status = os.fstat(file.fileno())
    if any(one.inode == status.st_ino for one in found):
        file.close()
    else:
        found.append(OpenFile(file, status.st_ino, status.st_size))


def close_files(files: Sequence[OpenFile]) -> None:
    """Close what `open_files` has returned."""
    for one in files:
        one.file.close()


def read_entries(files: Sequence[OpenFile]) -> Iterator[list[LogLine]]:
    """Yield the entries in batches. A long line is several entries. Blocks. Raises OSError."""
    for one in files:
        rest = b""
        left = one.size
        while chunk := one.file.read(min(left, BATCH_BYTES)):
            left -= len(chunk)
            *whole, rest = (rest + chunk).split(b"\n")
            if len(rest) > BATCH_BYTES:
                rest = b"\0"  # it stays damaged, and memory stays bounded
            yield [_entry(raw) for raw in whole]
        if rest and one is not files[-1]:  # in the newest file, Docker may still be writing it
            yield [DAMAGED]


def _entry(raw: bytes) -> LogLine:
    """Parse an entry into what `logs.parse_line` returns for the daemon's copy of it."""
    try:
        entry: Any = orjson.loads(raw)
        content = entry["log"].encode()
        if content.endswith(b"\r\n"):
            content = content[:-2] + b"\n"
        stamp = entry["time"]
        if len(stamp) != STAMP_LENGTH:  # the file omits trailing zeros
            seconds, _, fraction = stamp.removesuffix("Z").partition(".")
            stamp = f"{seconds}.{fraction:0<9}Z"
        return LogLine(stamp, entry["stream"], content)
    except ValueError, LookupError, TypeError, AttributeError:
        return DAMAGED
