"""Keeps a command's output complete when `PYTHONUNBUFFERED` is set, as it is in many images and CI jobs.

Python then writes straight to the raw file, and ignores how much of the data was accepted. A write to a full pipe or
terminal returns early if the descriptor is non-blocking, or if the process is stopped, as by Ctrl-Z or `docker pause`.
The rest would be lost, and the command would succeed.
"""

import io
import select
from functools import partial
from typing import TextIO


def complete_short_writes(stream: TextIO | None) -> None:
    """Make each write to an unbuffered stream block until all of its data is written, or the reader has exited."""
    file = getattr(stream, "buffer", None)
    if isinstance(file, io.FileIO):
        vars(file)["write"] = partial(_write_all, file)


def _write_all(file: io.FileIO, data: bytes) -> int:
    view = memoryview(data).cast("B")
    written = 0
    while True:
        try:
            written += io.FileIO.write(file, view[written:]) or 0  # None if the write would block
        except BrokenPipeError:
            if not written:
                raise
            return written  # as the raw file does, so that `| head` does not fail a script with `pipefail`
        if written == len(view):
            return written
        select.select([], [file], [])
