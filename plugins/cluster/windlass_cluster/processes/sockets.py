"""Keep the listening sockets of an earlier release's process open, so that clients can connect during its upgrade."""

import os
import socket
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

from windlass.cli.local.processes.records import ProcessRecord
from windlass.libc import libc
from windlass.plugin.hostfs.descriptors import pidfd_open
from windlass.serving.handover import leave_keeper

PIDFD_GETFD = 438
"""The system call, which Python does not wrap. It needs Linux 5.6 and the permission to trace the process."""


def hold_sockets(record: ProcessRecord | None, port: int, keeper: Path) -> None:
    """Pass the sockets on which a process serves a port to a keeper process, unless one exists. Ignores failures."""
    if record is None or not record.running or keeper.exists():
        return
    with suppress(OSError), ExitStack() as copies:
        sockets = [copies.enter_context(sock) for sock in _copy_sockets(record.pid)]
        listeners = [sock for sock in sockets if _serves(sock, port)]
        if listeners:
            leave_keeper(keeper, listeners).close()


def _copy_sockets(pid: int) -> Iterator[socket.socket]:
    handle = pidfd_open(pid)
    try:
        for path in Path(f"/proc/{pid}/fd").iterdir():
            descriptor = libc.syscall(PIDFD_GETFD, handle, int(path.name), 0)
            if descriptor < 0:
                continue
            try:
                yield socket.socket(fileno=descriptor)
            except OSError:  # not a socket
                os.close(descriptor)
    finally:
        os.close(handle)


def _serves(sock: socket.socket, port: int) -> bool:
    if sock.family not in (socket.AF_INET, socket.AF_INET6) or sock.getsockname()[1] != port:
        return False
    return sock.type == socket.SOCK_DGRAM or bool(sock.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN))
