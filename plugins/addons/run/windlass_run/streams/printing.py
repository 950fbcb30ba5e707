"""Prints a program's stream: unchanged into a pipe or a file, and as filtered text on a terminal."""

import codecs
import os
import re
import select
from contextlib import suppress

from windlass import WindlassError

DESCRIPTORS = {"stdout": 1, "stderr": 2}
SEQUENCE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
"""Colours and cursor movements."""
CONTROL = re.compile(r"[\x00-\x07\x0b\x0c\x0e-\x1f\x7f-\x9f]")
MAX_LINE_BYTES = 16 << 20


def are_merged() -> bool:
    """Return whether standard output and standard error go to one place, where their order matters."""
    with suppress(OSError):
        return os.path.sameopenfile(1, 2) and not os.path.samestat(os.fstat(1), os.stat(os.devnull))  # noqa: PTH116
    return False


class Printer:
    """`offset` counts the bytes that it has taken. With a `prefix`, only whole lines are printed."""

    def __init__(self, stream: str, prefix: str) -> None:
        self.offset = 0
        self._stream = stream
        self._descriptor = DESCRIPTORS[stream]
        self._prefix = prefix.encode()
        self._unfinished = b""
        self._decoder = codecs.getincrementaldecoder("utf-8")("backslashreplace")

    def print(self, data: bytes) -> None:
        """Print the next bytes. Blocks while the reader does. Raises BrokenPipeError and WindlassError."""
        self.offset += len(data)
        if not self._prefix:
            self._write(data)
            return
        *lines, self._unfinished = (self._unfinished + data).split(b"\n")
        self._write_lines(lines)
        if len(self._unfinished) > MAX_LINE_BYTES:
            self.end_line()

    def end_line(self) -> None:
        """Print what waits for the end of its line."""
        lines = [self._unfinished] if self._unfinished else []
        self._unfinished = b""
        self._write_lines(lines)

    def _write_lines(self, lines: list[bytes]) -> None:
        if os.isatty(self._descriptor):  # a progress bar would overwrite the prefix
            lines = [line.rstrip(b"\r").rpartition(b"\r")[2] for line in lines]
        self._write(b"".join(self._prefix + line + b"\n" for line in lines))

    def _write(self, data: bytes) -> None:
        if os.isatty(self._descriptor):
            text = SEQUENCE.sub("", self._decoder.decode(data))
            data = CONTROL.sub(lambda found: f"\\x{ord(found[0]):02x}", text).encode()
        rest = memoryview(data)
        while rest:
            try:
                rest = rest[os.write(self._descriptor, rest) :]
            except BlockingIOError:
                select.select([], [self._descriptor], [])
            except BrokenPipeError:
                raise
            except OSError as error:
                raise WindlassError(f"cannot write to {self._stream}: {error.strerror}") from error
