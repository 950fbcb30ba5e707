"""State files, process identity and descriptor passing. Standard library only: the shim imports this."""

import array
import contextlib
import functools
import json
import os
import socket
from pathlib import Path
from typing import Any

READ_BYTES = 64 * 1024
SPARE_BYTES = 4096


def read_bytes(path: str | Path) -> bytes:
    """Read a small file. Each sync of a pod reads several, and `Path.read_text` costs three times as much."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        data = os.read(descriptor, READ_BYTES)
        while len(data) % READ_BYTES == 0:
            more = os.read(descriptor, READ_BYTES)
            if not more:
                break
            data += more
        return data
    finally:
        os.close(descriptor)


def write_json(path: Path, value: Any) -> None:
    """Write a file atomically."""
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    try:
        temporary.write_bytes(json.dumps(value).encode())
        temporary.replace(path)
    except OSError:
        temporary.unlink(missing_ok=True)
        raise


def reserve_json(path: Path) -> None:
    """Set aside the disk space for `write_reserved_json`, if there is any."""
    with contextlib.suppress(OSError):
        _spare_of(path).write_bytes(b" " * SPARE_BYTES)


def write_reserved_json(path: Path, value: Any) -> None:
    """Write a small file atomically, also on a disk that has filled up since `reserve_json`."""
    try:
        write_json(path, value)
    except OSError:
        if not _spare_of(path).exists():
            raise
        with _spare_of(path).open("r+b") as spare:  # in place, and JSON allows the blanks that remain
            spare.write(json.dumps(value).encode())
        _spare_of(path).replace(path)


def _spare_of(path: Path) -> Path:
    return path.with_name(f".{path.name}.spare")


def read_json(path: str | Path) -> dict[str, Any] | None:
    """Read a record. Return None if it is missing, or a power failure has truncated it."""
    try:
        return dict(json.loads(read_bytes(path)))
    except FileNotFoundError, NotADirectoryError, ValueError:
        return None


@functools.cache
def boot_id() -> str:
    """Return the id of this boot. Process ids and start times are unique only within one."""
    return read_bytes("/proc/sys/kernel/random/boot_id").decode().strip()


def start_time(pid: int) -> int:
    """Return a process's start time in clock ticks, or 0 if it has exited. With the pid, it identifies the process."""
    try:
        fields = read_bytes(f"/proc/{pid}/stat").rpartition(b")")[2].split()
    except FileNotFoundError, ProcessLookupError, PermissionError:  # not EMFILE, which says nothing about the process
        return 0
    # The fields are counted after the command name, which may contain spaces: 0 is the state and 19 the start time.
    return 0 if fields[0] in b"ZX" else int(fields[19])


def receive(connection: socket.socket, size: int, max_descriptors: int) -> tuple[bytes, list[int]]:
    """Receive a message and its descriptors, which are marked close-on-exec.

    `socket.recv_fds` drops its flags, and with them the close-on-exec.
    """
    numbers = array.array("i")
    message, extra, _, _ = connection.recvmsg(
        size, socket.CMSG_SPACE(max_descriptors * numbers.itemsize), socket.MSG_CMSG_CLOEXEC
    )
    for level, kind, data in extra:
        if (level, kind) == (socket.SOL_SOCKET, socket.SCM_RIGHTS):
            numbers.frombytes(data[: len(data) - len(data) % numbers.itemsize])
    return message, list(numbers)


def open_pipes(*, stdin: bool) -> tuple[tuple[int, int, int], tuple[int, ...]]:
    """Return our ends and a child's ends of its three standard streams.

    Without `stdin`, ours is -1 and its input is empty.
    """
    child_in, our_in = os.pipe() if stdin else (os.open(os.devnull, os.O_RDONLY), -1)
    (our_out, child_out) = os.pipe()
    (our_err, child_err) = os.pipe()
    return (our_in, our_out, our_err), (child_in, child_out, child_err)
