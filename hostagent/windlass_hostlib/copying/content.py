"""Makes one file equal to another, and writes only what differs."""

import errno
import fcntl
import os
from collections.abc import Iterator
from concurrent.futures import Executor
from functools import partial

FICLONE = 0x40049409  # from linux/fs.h
CHUNK_BYTES = 128 << 10
"""Small enough that both chunks are compared in the processor's cache."""
BLOCK_BYTES = 8 << 10
TASK_BYTES = 32 << 20


def clone(source: int, copy: int) -> bool:
    """Let a file share the blocks of another. Return False if the file system cannot."""
    try:
        fcntl.ioctl(copy, FICLONE, source)
    except OSError:
        return False
    return True


def update(source: int, copy: int, size: int, threads: Executor | None) -> None:
    """Bring a copy up to date. The holes of the source are neither read nor allocated."""
    os.ftruncate(copy, size)
    tasks = [
        range(start, min(start + TASK_BYTES, extent.stop))
        for extent in _data_in_either(source, copy, size)
        for start in extent[::TASK_BYTES]
    ]
    run = threads.map if threads and size > TASK_BYTES else map
    list(run(partial(update_range, source, copy), tasks))


def _data_in_either(source: int, copy: int, size: int) -> Iterator[range]:
    """Yield the source's data, and the ranges in which the copy has outdated data where the source has a hole."""
    hole_start = 0
    for extent in data_extents(source, 0, size):
        yield from data_extents(copy, hole_start, extent.start)
        yield extent
        hole_start = extent.stop
    yield from data_extents(copy, hole_start, size)


def data_extents(file: int, position: int, end: int) -> Iterator[range]:
    """Yield the parts of a range that are not holes."""
    while position < end:
        try:
            start = os.lseek(file, position, os.SEEK_DATA)
            position = os.lseek(file, start, os.SEEK_HOLE)
        except OSError as error:
            if error.errno == errno.ENXIO:
                return  # only a hole follows
            raise
        if start < end:
            yield range(start, min(position, end))


def update_range(source: int, copy: int, part: range) -> None:
    """Bring a part of a copy up to date. The source may be a block device."""
    position = part.start
    while wanted := os.pread(source, min(CHUNK_BYTES, part.stop - position), position):
        present = os.pread(copy, len(wanted), position)
        if wanted != present:
            start, end = _differing_span(wanted, present)
            while start < end:
                start += os.pwrite(copy, wanted[start:end], position + start)
        position += len(wanted)


def _differing_span(wanted: bytes, present: bytes) -> tuple[int, int]:
    """Return the start of the first block that differs, and the end of the last."""

    def differs(start: int) -> bool:
        return wanted[start : start + BLOCK_BYTES] != present[start : start + BLOCK_BYTES]

    starts = range(0, len(wanted), BLOCK_BYTES)
    first = next(filter(differs, starts))
    last = next(filter(differs, reversed(starts)))
    return first, min(last + BLOCK_BYTES, len(wanted))
