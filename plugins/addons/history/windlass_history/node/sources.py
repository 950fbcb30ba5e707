"""Reads what a container's log has after a cursor: from its files, or else through the runtime.

A file's cursor is `file IDENTITY OFFSET`. Rotation changes names and reuses inodes, so the identity includes the file's
first line, which has a timestamp. No timestamps are compared, since clocks go back.
"""

import hashlib
import os
import stat
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, contextmanager
from typing import BinaryIO

from windlass.clock import parse_rfc3339
from windlass_history.node.archive import Archive, Piece
from windlass_history.node.entries import normalized, stamp_of
from windlass_hostlib.workers import ContainerNode, LogFiles

MAX_ENTRY_BYTES = 128 << 10
"""Runtimes split lines at 16 KiB, and JSON may need six bytes for one."""
SETTLE_SECONDS = 0.1
"""containerd may still write to a rotated file just after it has opened the next one."""
OPEN_ATTEMPTS = 10


def _open(stack: ExitStack, path: str) -> BinaryIO | None:
    """Open a regular file; None if there is none. A symlink or a FIFO, which a pod may have planted, is ignored."""
    try:
        if not stat.S_ISREG(os.lstat(path).st_mode):
            return None
        file = stack.enter_context(os.fdopen(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb"))
    except FileNotFoundError:
        return None
    return file if stat.S_ISREG(os.fstat(file.fileno()).st_mode) else None


def _inode(file: BinaryIO | None) -> int:
    return os.fstat(file.fileno()).st_ino if file else 0


@contextmanager
def opened(log: LogFiles) -> Iterator[list[BinaryIO]]:
    """Yield a log's files, oldest first. They stay readable whatever happens to them. Raises OSError."""
    for _ in range(OPEN_ATTEMPTS):
        with ExitStack() as stack:
            # In the direction in which a rotation moves them, so that one may be seen twice but none is missed.
            found = [_open(stack, f"{log.path}.{n}" if n else log.path) for n in range(log.max_files)]
            if _inode(found[0]) == _inode(_open(stack, log.path)):
                yield list({_inode(file): file for file in reversed(found) if file}.values())
                return
    raise OSError(f"{log.path} is rotated too fast to be read")


def _identity(file: BinaryIO) -> str:
    file.seek(0)
    return f"{_inode(file)}-{hashlib.sha256(file.readline(MAX_ENTRY_BYTES)).hexdigest()[:16]}"


def copy_files(archive: Archive, run: int, log: LogFiles, *, is_running: bool, only_if_rotated: bool = False) -> bool:
    """Copy a run's new entries. Return False if no file is readable. Blocks. Raises OSError.

    Calls may overlap. If another one has moved the cursor, this one starts again from there.
    """
    if not os.access(log.path, os.R_OK) and not os.access(f"{log.path}.1", os.R_OK):
        return False
    while rows := archive.rows("SELECT cursor FROM runs WHERE id = ?", run):
        cursor = rows[0]["cursor"]
        with opened(log) as files:
            if only_if_rotated and not _has_rotated(files, cursor):
                break
            for piece in _pieces(log, files, cursor, archive.chunk_bytes, is_running=is_running):
                if not archive.append(run, cursor, piece):
                    break
                cursor = piece.cursor
            else:
                break
    return True


def _has_rotated(files: list[BinaryIO], cursor: str) -> bool:
    if files and cursor:
        return _identity(files[-1]) not in cursor
    return len(files) >= 2


def _pieces(log: LogFiles, files: list[BinaryIO], cursor: str, size: int, *, is_running: bool) -> Iterator[Piece]:
    """Yield pieces of about `size` bytes. What is written meanwhile is left for the next call."""
    ends = [os.fstat(file.fileno()).st_size for file in files]  # first: a line that ends before this is whole
    identities = [_identity(file) for file in files]
    _, identity, position = cursor.split() if cursor else ("", "", "0")
    if identity in identities:
        start = identities.index(identity)
        offset = int(position)
        is_gap = False
    else:
        start = 0
        offset = 0
        # Lines may be lost if the cursor's file is deleted, or if rotation has reached its limit before the first copy.
        is_gap = bool(cursor) or len(files) >= max(log.max_files, 2)
    for index, file in list(enumerate(files))[start:]:
        file.seek(offset)
        while offset < ends[index]:
            data = file.read(min(size, ends[index] - offset))
            if not data.endswith(b"\n"):
                data += file.readline(min(MAX_ENTRY_BYTES, ends[index] - offset - len(data)))
            if len(data) < size + MAX_ENTRY_BYTES:  # else it is not an entry, and the reader skips it
                data = data[: data.rfind(b"\n") + 1]
            if not data:
                break
            offset = file.seek(offset + len(data))
            yield Piece(log.format, data, f"file {identities[index]} {offset}", is_gap)
            is_gap = False
        now = os.fstat(file.fileno())
        is_settling = abs(time.time() - now.st_mtime) < SETTLE_SECONDS or now.st_size > ends[index]
        # The cursor must not move on to the current file while the rotated one may still grow.
        if is_running and index == len(files) - 2 and is_settling:
            return
        offset = 0


async def streamed_pieces(node: ContainerNode, container_id: str, cursor: str, size: int) -> AsyncIterator[Piece]:
    """Yield pieces in CRI's format. The cursor is `line TIMESTAMP N`: the Nth line with that time."""
    _, last, position = cursor.split() if cursor else ("", "", "0")
    since = parse_rfc3339(last).timestamp() - 1 if last else 0.0
    data = bytearray()
    stamp = ""
    count = 0
    is_behind = bool(cursor)
    is_gap = bool(cursor)
    async for line in node.container_logs(container_id, since):
        previous = stamp
        if line.timestamp:
            stamp = normalized(line.timestamp.encode()).decode()
        elif not stamp:
            stamp = stamp_of(0).decode()
        count = count + 1 if stamp == previous else 1
        is_behind = is_behind and (stamp, count) <= (last, int(position))
        if is_behind:  # it was copied before, so the runtime still has everything after the cursor
            is_gap = False
            continue
        head = f"{stamp} {'stderr' if line.stream == 'stderr' else 'stdout'} ".encode()
        *full_lines, rest = line.content.split(b"\n")
        for content in full_lines:
            data += b"%bF %b\n" % (head, content)
        if rest:
            data += b"%bP %b\n" % (head, rest)
        if len(data) >= size:
            yield Piece("cri", bytes(data), f"line {stamp} {count}", is_gap)
            data = bytearray()
            is_gap = False
    if data:
        yield Piece("cri", bytes(data), f"line {stamp} {count}", is_gap)
