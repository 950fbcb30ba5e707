"""The supervisor's control socket. Each request and each response is a JSON object on one line.

A newer command may talk to an older supervisor, so requests only gain optional keys.
"""

import json
import os
import select
import signal
import socket
import struct
import threading
from contextlib import suppress
from pathlib import Path
from typing import Any

from windlass.aio.liveness import CHECK_SECONDS, HUNG_SECONDS, Silence, kill_hung
from windlass.errors import WindlassError
from windlass.files import short_path
from windlass.plugin.hostfs.descriptors import pidfd_open, pidfd_send_signal

SOCKET = "supervisor.sock"
REVISION = 4
"""Raise it when the supervisor's behaviour changes. A command replaces a running supervisor with a lower one."""
TIMEOUT_SECONDS = 60.0


class Control:
    """A connection to the supervisor, which does not exit while one is open."""

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self.pid: int = struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
        self.revision = 0
        self._lock = threading.Lock()
        """Responses do not name their request, so a thread could otherwise read another's."""

    @classmethod
    def connect(cls, run_dir: Path) -> Control | None:
        """Connect to the supervisor; None if none runs."""
        connection = socket.socket(socket.AF_UNIX)
        connection.settimeout(TIMEOUT_SECONDS)
        try:
            with short_path(run_dir / SOCKET) as address:
                connection.connect(address)
            control = cls(connection)
            control.revision = control._exchange({"op": "ping"}).get("revision", 1)
        except OSError:
            connection.close()
            return None
        return control

    def request(self, op: str, **arguments: Any) -> None:
        """Send a request and wait until it is carried out. Raises WindlassError."""
        try:
            with self._lock:
                error = self._exchange({"op": op, **arguments}).get("error")
        except OSError as cause:
            raise WindlassError(f"the supervisor (pid {self.pid}) did not respond: {cause}; try again") from cause
        if error:
            raise WindlassError(error)

    def _exchange(self, request: dict[str, Any]) -> dict[str, Any]:
        self._connection.sendall(json.dumps(request).encode() + b"\n")
        silence = Silence()
        while not select.select([self._connection], [], [], CHECK_SECONDS)[0]:
            if silence.measure(self.pid) >= HUNG_SECONDS:
                self.kill()
                raise TimeoutError("it hung and was killed")
        with self._connection.makefile("rb") as file:
            line = file.readline()
        if not line:
            raise ConnectionResetError("it closed the connection")
        return dict(json.loads(line))

    def kill(self) -> None:
        """Kill the supervisor. Its shell starts another, which adopts the processes."""
        if self.pid:  # 0 from another PID namespace
            kill_hung(self.pid)

    def terminate(self) -> None:
        """End the supervisor and wait until it has exited. Its shell starts another, as after `kill`."""
        with suppress(ProcessLookupError):
            handle = pidfd_open(self.pid)
            try:
                pidfd_send_signal(handle, signal.SIGKILL)
                select.select([handle], [], [], TIMEOUT_SECONDS)
            finally:
                os.close(handle)

    def close(self) -> None:
        """Disconnect."""
        self._connection.close()
