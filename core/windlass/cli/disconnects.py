"""Lets a command that changes something finish after its terminal or its reader has gone away.

A lost `ssh` connection reaches a command in two ways: as SIGHUP, and as an error of its next write. Either would stop
it between any two steps. Within `finishing`, the signal is ignored and the output is discarded.

The signal is ignored rather than handled, because programs such as pip and nft get it too, and inherit only that.
Servers start with the default for every signal. Errors are caught in the raw file below `sys.stdout` and `sys.stderr`,
so it does not matter which wrapper or earlier reference a writer uses.
"""

import errno
import io
import os
import select
import signal
import sys
import threading
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any, BinaryIO, TextIO

import click

from windlass.cli.terminal import remembered_terminals

LOST_OUTPUT = 128 + signal.SIGPIPE
"""The exit code that a shell reports for a program whose reader has exited."""
DISCONNECTED = (errno.EPIPE, errno.ECONNRESET, errno.ETIMEDOUT, errno.EIO)
STREAM_PATHS = ("/dev/stdin", "/dev/fd/", "/proc/self/fd/")


def is_disconnected(stream: TextIO | None, timeout_seconds: float = 0) -> bool:
    """Return whether nothing can read an output stream any more. Blocks for up to `timeout_seconds` while it can."""
    if stream is None:  # the process started with it closed
        return True
    try:
        descriptor = stream.fileno()
    except io.UnsupportedOperation:
        return False
    poller = select.poll()
    poller.register(descriptor, 0)  # errors and hang-ups are always reported
    if poller.poll(timeout_seconds * 1000):
        return True
    try:
        os.write(descriptor, b"")  # polling misses a socket whose peer has only stopped reading
    except OSError as error:
        return error.errno in DISCONNECTED
    return False


def discard_disconnected_output() -> None:
    """Send stdout and stderr to the null device if they are disconnected. Python's flush at exit would fail."""
    for stream in (sys.stdout, sys.stderr):
        if stream is not None and is_disconnected(stream):
            _discard(stream.fileno())


def _discard(descriptor: int) -> None:
    with open(os.devnull, "wb") as nothing:  # noqa: PTH123 - the name is a string
        os.dup2(nothing.fileno(), descriptor)


@contextmanager
def finishing() -> Iterator[None]:
    """Finish a block, or a decorated function, even if the terminal hangs up or the reader of the output exits.

    Output that cannot be written is discarded. A block that has lost output and would succeed exits with 141 instead,
    since the output may have had a warning or a secret. A question is answered with no. Ctrl-C and SIGTERM work as
    before. Do not use it for work that never ends, such as following a log.

    A hang-up still ends a command that names standard input or a pipe as a file, as in `-f -`. It also ends the
    program that writes there, and the input would seem complete.
    """
    lost: list[int] = []
    with ExitStack() as stack:
        stack.enter_context(remembered_terminals())
        if threading.current_thread() is threading.main_thread() and not _names_stream(sys.argv[1:]):
            stack.callback(signal.signal, signal.SIGHUP, signal.signal(signal.SIGHUP, signal.SIG_IGN))
        for stream in (sys.stdout, sys.stderr):
            stack.enter_context(_tolerating_disconnect(stream, lost))
        try:
            yield
        except BaseException as error:
            _flush()
            if not (lost and _is_success(error)):
                discard_disconnected_output()  # the caller prints the error, and must keep its exit code
                raise
        _flush()
        if lost:
            click.echo("windlass: the command has finished, but some of its output could not be delivered", err=True)
            sys.exit(LOST_OUTPUT)


def _names_stream(arguments: Sequence[str]) -> bool:
    for word in arguments:
        value = word.removeprefix("-f").rpartition("=")[2]
        if value == "-" or value.startswith(STREAM_PATHS):
            return True
    return False


def _is_success(error: BaseException) -> bool:
    if isinstance(error, click.exceptions.Exit):
        return not error.exit_code
    return isinstance(error, SystemExit) and not error.code


def _flush() -> None:
    for stream in (sys.stdout, sys.stderr):
        if stream is not None:
            stream.flush()


@contextmanager
def _tolerating_disconnect(stream: TextIO | None, lost: list[int]) -> Iterator[None]:
    """Discard a stream's output from its first failed write on, and add its descriptor to `lost` then."""
    buffer = getattr(getattr(stream, "unfiltered", stream), "buffer", None)
    file: Any = getattr(buffer, "raw", buffer)  # `python -u` has no buffer in between
    if not isinstance(file, io.FileIO):
        yield
        return
    original = file.write

    def write(data: bytes) -> int | None:
        try:
            return original(data)
        except OSError as error:
            if error.errno not in DISCONNECTED:
                raise
        lost.append(file.fileno())
        _discard(file.fileno())
        return len(data)

    vars(file)["write"] = write
    try:
        yield
    finally:
        vars(file)["write"] = original


@contextmanager
def relayed(stream: TextIO | None) -> Iterator[BinaryIO | None]:
    """Yield a pipe for a child's output, which is copied to `stream`. The child then outlasts a disconnect too."""
    if stream is None:
        yield None
        return
    reading, writing = os.pipe()
    copier = threading.Thread(target=_copy, args=(reading, stream), daemon=True)
    copier.start()
    try:
        with os.fdopen(writing, "wb") as pipe:
            yield pipe
    finally:
        copier.join()


def _copy(descriptor: int, stream: TextIO) -> None:
    with os.fdopen(descriptor, "rb", buffering=0) as pipe:
        while data := pipe.read(io.DEFAULT_BUFFER_SIZE):
            stream.buffer.write(data)
            stream.flush()
