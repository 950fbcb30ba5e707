"""State files, process identity and descriptor passing. Standard library only: the shim imports this."""

import array
import json
import os
import socket
from pathlib import Path
from typing import Any


def write_json(path: Path, value: Any) -> None:
    """Write a file atomically."""
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    temporary.write_text(json.dumps(value))
    temporary.replace(path)


def read_json(path: Path) -> dict[str, Any] | None:
    """Read a record; None when it is not there, or a power loss cut it short."""
    try:
        return dict(json.loads(path.read_text()))
    except (FileNotFoundError, NotADirectoryError, ValueError):
        return None


def boot_id() -> str:
    """Return the id of this boot. Process ids and start times are unique only within one."""
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()


def start_time(pid: int) -> int:
    """Return a process's start time in clock ticks, or 0 if it has exited. With the pid, it identifies the process."""
    try:
        text = Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return 0
    fields = text.rpartition(")")[2].split()
    return 0 if fields[0] in "ZX" else int(fields[19])


def receive(connection: socket.socket, size: int, most: int) -> tuple[bytes, list[int]]:
    """Return a message with its descriptors, none of which a program that is executed later gets.

    `socket.recv_fds` drops its flags before Python 3.12, and with them the close-on-exec.
    """
    numbers = array.array("i")
    message, extra, _, _ = connection.recvmsg(size, socket.CMSG_SPACE(most * numbers.itemsize), socket.MSG_CMSG_CLOEXEC)
    for level, kind, data in extra:
        if (level, kind) == (socket.SOL_SOCKET, socket.SCM_RIGHTS):
            numbers.frombytes(data[: len(data) - len(data) % numbers.itemsize])
    return message, list(numbers)


def open_pipes(*, stdin: bool) -> tuple[tuple[int, int, int], tuple[int, ...]]:
    """Return our ends and a child's ends of its three standard streams. Without `stdin`, ours is -1 and its input is empty."""
    child_in, our_in = os.pipe() if stdin else (os.open(os.devnull, os.O_RDONLY), -1)
    (our_out, child_out), (our_err, child_err) = os.pipe(), os.pipe()
    return (our_in, our_out, our_err), (child_in, child_out, child_err)
