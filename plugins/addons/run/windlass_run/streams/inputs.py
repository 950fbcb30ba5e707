"""Sends standard input, and large seeds, to a run's volumes in numbered chunks. Sending a chunk twice does no harm."""

import os
import select
import stat
from collections.abc import Callable
from dataclasses import dataclass
from typing import IO

from windlass import WindlassError
from windlass_run.streams import peeking
from windlass_run.volume_link import VolumeLink

CHUNK_BYTES = 1 << 20
REFILL_SECONDS = 0.002
"""A pipe holds little, so a fast writer gets this long to add to a chunk."""


def may_have_data(descriptor: int) -> bool:
    """Return whether an input is a pipe, or a file that is not empty. It is not read."""
    try:
        status = os.fstat(descriptor)
    except OSError:
        return False
    return stat.S_ISFIFO(status.st_mode) or (stat.S_ISREG(status.st_mode) and status.st_size > 0)


class Input:
    """Reads a descriptor on demand, and keeps what it has read in `copy`, since every rank and trial gets all of it."""

    def __init__(self, descriptor: int, copy: IO[bytes]) -> None:
        self._descriptor = descriptor
        self._copy = copy
        self._size = 0
        self._has_ended = False
        self._peeks = peeking.can_peek(descriptor)
        self._is_full = False
        is_file = stat.S_ISREG(os.fstat(descriptor).st_mode)
        # The position in a file stays, for a script's `while read ...; done <FILE`.
        self._start = os.lseek(descriptor, 0, os.SEEK_CUR) if is_file else None

    def kind(self) -> str:
        """Return the launcher's setting `input`."""
        if os.isatty(self._descriptor):
            return "terminal"
        try:
            first = self.read(0)
        except OSError:  # nohup opens it for writing
            return "none"
        if first is None:
            return "open"
        return "data" if first else "none"

    def read(self, offset: int) -> bytes | None:
        """Return some bytes, b'' at the end, or None if there are none yet. Raises OSError."""
        if self._start is not None:
            return os.pread(self._descriptor, CHUNK_BYTES, self._start + offset)
        if self._peeks and not self._has_ended:
            self._peek()
        while not (self._peeks or self._has_ended) and self._size - offset < CHUNK_BYTES:
            if not self._is_ready(REFILL_SECONDS if self._size - offset > select.PIPE_BUF else 0):
                break
            data = os.read(self._descriptor, CHUNK_BYTES)
            self._has_ended = not data
            self._size += self._copy.write(data)
        if offset == self._size and not self._has_ended:
            return None
        self._copy.flush()
        return os.pread(self._copy.fileno(), CHUNK_BYTES, offset)

    def note_demand(self, offset: int) -> None:
        """Take note that a launcher has passed on everything before `offset`."""
        if self._peeks and self._is_full and offset == self._size:
            self._consume()

    def _peek(self) -> None:
        is_closed = peeking.has_no_writer(self._descriptor)  # first, so that the content is final if it is
        if peeking.size_of(self._descriptor) > self._size:
            try:
                data, self._is_full = peeking.peek(self._descriptor)
            except OSError, ImportError:
                self._consume()
                return
            self._size += self._copy.write(data[self._size :])
        self._has_ended = is_closed

    def _consume(self) -> None:
        """Remove what was peeked at, and read as usual from now on."""
        self._peeks = False
        os.read(self._descriptor, min(self._size, peeking.size_of(self._descriptor)))

    def _is_ready(self, seconds: float) -> bool:
        try:
            if os.tcgetpgrp(self._descriptor) != os.getpgrp():  # reading would stop a command in the background
                return False
        except OSError:  # it is not the controlling terminal
            pass
        return bool(select.select([self._descriptor], [], [], seconds)[0])


@dataclass(slots=True)
class Upload:
    """The progress of one `directory` of chunks in one volume. `read` is like `Input.read`."""

    directory: str
    read: Callable[[int], bytes | None]
    number: int = 0
    offset: int = 0
    is_complete: bool = False
    unconfirmed: bytes | None = None
    """After a lost connection, the launcher may have read this chunk, so it must not grow."""

    async def advance(self, link: VolumeLink) -> bool:
        """Send a chunk, and return whether there was one. Raises WindlassError."""
        if self.unconfirmed is None and not self.is_complete:
            try:
                self.unconfirmed = self.read(self.offset)
            except OSError as error:
                raise WindlassError(f"cannot read the run's {self.directory}: {error.strerror}") from error
        data = self.unconfirmed
        if data is None:
            return False
        _, is_stored = await link.call(f"put {self.directory}/{self.number} {len(data)}", data)
        if not is_stored:
            raise WindlassError(f"cannot store the run's {self.directory}; if its volume is full, raise --output-size")
        self.unconfirmed = None
        self.number += 1
        self.offset += len(data)
        self.is_complete = not data
        return True
