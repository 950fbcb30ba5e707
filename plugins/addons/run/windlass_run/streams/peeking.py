"""Reads a pipe without emptying it. In `ls | while read x; do windlass run ...; done`, its content is the loop's."""

import fcntl
import os
import select
import stat
import sys
import termios
from contextlib import suppress

PIPE_BYTES = 1 << 20
"""Much more than the pipe to the program holds. A launcher that has passed on this much has a program that reads."""


def can_peek(descriptor: int) -> bool:
    """Return whether an input is a pipe on a system with tee(2)."""
    return sys.platform == "linux" and stat.S_ISFIFO(os.fstat(descriptor).st_mode)


def has_no_writer(descriptor: int) -> bool:
    """Return whether nothing can be added to a pipe."""
    poll = select.poll()
    poll.register(descriptor, select.POLLHUP)
    return bool(poll.poll(0))


def size_of(descriptor: int) -> int:
    """Return how many bytes are in a pipe."""
    return int.from_bytes(fcntl.ioctl(descriptor, termios.FIONREAD, bytes(4)), sys.byteorder)


def peek(descriptor: int) -> tuple[bytes, bool]:
    """Return what is in a pipe, and whether it is full. Raises OSError and ImportError."""
    import ctypes  # noqa: PLC0415 - most runs have no input

    with suppress(OSError):
        fcntl.fcntl(descriptor, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
    capacity = fcntl.fcntl(descriptor, fcntl.F_GETPIPE_SZ)
    reading, writing = os.pipe()
    try:
        # A pipe's capacity counts pages, which may be partly used. A copy of the same capacity is full if it is.
        fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, capacity)
        size = ctypes.CDLL(None, use_errno=True).tee(
            descriptor, writing, ctypes.c_size_t(capacity), os.SPLICE_F_NONBLOCK
        )
        if size < 0:
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        poll = select.poll()
        poll.register(writing, select.POLLOUT)
        is_full = not poll.poll(0)
        return os.read(reading, size), is_full
    finally:
        os.close(reading)
        os.close(writing)
