"""CRI's log format: `time stream tag content`. Written by the shim, read by the driver. Standard library only."""

import os
import stat
import time
from pathlib import Path

MAX_PIECE = 16 * 1024
"""containerd's default. A longer line is split into partial entries, which have the tag P."""
ROTATE_BYTES = 10 << 20
MAX_FILES = 3


def stamp(nanoseconds: int) -> str:
    """Return a time with nanoseconds, as CRI logs carry it."""
    seconds, nanos = divmod(nanoseconds, 1_000_000_000)
    return f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(seconds))}.{nanos:09d}Z"


def open_log(path: Path, flags: int) -> int:
    """Open a log without following a symlink or blocking on a FIFO. Raises OSError unless it is a regular file."""
    descriptor = os.open(path, flags | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, 0o640)
    if not stat.S_ISREG(os.fstat(descriptor).st_mode):
        os.close(descriptor)
        raise OSError(f"{path.name} is not a regular file")
    return descriptor


def rotated(path: Path, number: int) -> Path:
    """Return the path of a rotated file. 1 is the newest."""
    return path.with_name(f"{path.name}.{number}")


class LogWriter:
    """Appends to one log file and rotates it by size; memory and disk stay bounded whatever is written.

    A log that was replaced by a symlink or a FIFO is never followed, and the next rotation moves it away. A full or
    failing disk loses output but must not terminate the container, so errors are not raised: `problem` is the last
    write's error, or ''.
    """

    def __init__(self, path: Path, *, rotate_bytes: int = ROTATE_BYTES, max_files: int = MAX_FILES) -> None:
        self._path = path
        self._rotate_bytes = rotate_bytes
        self._max_files = max_files
        self._partial = {"stdout": b"", "stderr": b""}
        self._file = -1
        self._size = 0
        self.problem = ""
        self._write(b"")

    def _open(self) -> None:
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT
        if os.path.lexists(self._path) and not stat.S_ISREG(self._path.lstat().st_mode):
            self._path.unlink()
        self._file = open_log(self._path, flags)
        self._size = os.fstat(self._file).st_size

    def feed(self, stream: str, data: bytes) -> None:
        """Append output. As in containerd, CR LF ends a line like LF, so a terminal's line endings are not logged."""
        head = f"{stamp(time.time_ns())} {stream} ".encode()
        *lines, rest = (self._partial[stream] + data).replace(b"\r\n", b"\n").split(b"\n")
        out = bytearray()
        for line in lines:
            last = _write_pieces(out, head, line) if len(line) > MAX_PIECE else line
            out += b"%bF %b\n" % (head, last)
        self._partial[stream] = _write_pieces(out, head, rest)
        if out:
            self._write(out)

    def flush(self) -> None:
        """Write unfinished lines as partial entries, which the next writer may continue."""
        for stream, partial in self._partial.items():
            if partial:
                self._write(f"{stamp(time.time_ns())} {stream} P ".encode() + partial + b"\n")
                self._partial[stream] = b""

    def close(self) -> None:
        """Close the file."""
        file = self._file
        self._file = -1
        if file >= 0:
            os.close(file)

    def _write(self, data: bytes | bytearray) -> None:
        try:
            if self._file < 0:
                self._open()
            if data:
                self._size += os.write(self._file, data)
            if self._size >= self._rotate_bytes:
                self._rotate()
        except OSError as error:
            self.problem = f"cannot write the log {self._path}: {error.strerror or error}"
        else:
            self.problem = ""

    def _rotate(self) -> None:
        self.close()
        for number in range(self._max_files - 1, 0, -1):
            older = rotated(self._path, number - 1) if number > 1 else self._path
            if os.path.lexists(older):
                older.replace(rotated(self._path, number))
        if self._max_files <= 1:
            self._path.unlink(missing_ok=True)
        self._open()


def _write_pieces(out: bytearray, head: bytes, line: bytes) -> bytes:
    """Append a long line's leading pieces to `out`, and return the rest."""
    while len(line) > MAX_PIECE:
        out += b"%bP %b\n" % (head, line[:MAX_PIECE])
        line = line[MAX_PIECE:]
    return line


def parse_line(line: bytes) -> tuple[str, str, bytes, bool] | None:
    """Return (time, stream, content, whole) of a line without its end; None for a line in another format."""
    parts = line.split(b" ", 3)
    if len(parts) < 4 or parts[1] not in (b"stdout", b"stderr"):
        return None
    return parts[0].decode(errors="replace"), parts[1].decode(), parts[3], parts[2] != b"P"
