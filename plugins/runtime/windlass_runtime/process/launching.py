"""The driver's side of the launcher and the monitor: starts them, sends them requests and reads the responses."""

import asyncio
import contextlib
import fcntl
import json
import os
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass import RuntimeDriverError
from windlass.aio import writable
from windlass.logs import get_logger
from windlass.plugin.hostfs.daemons import starting_daemon
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.process import files, monitor

PROGRAM = Path(__file__).with_name("launcher.py")
CLOSE_SECONDS = 5.0
LOCK_POLL_SECONDS = 0.02
MONITOR_RESTART_SECONDS = 0.5
MONITOR_ATTEMPTS = 3
log = get_logger(__name__)


@contextlib.asynccontextmanager
async def launch_lock(directory: Path) -> AsyncIterator[int]:
    """Wait until no launch of a sandbox or container is in progress, and yield its lock; -1 if it has no record.

    The descriptor is sent with the launch request, and the helper process closes it after writing `run.json`. So the
    lock stays held if the agent dies in between, and the next agent cannot mistake a launch in progress for none.
    """
    try:
        lock = os.open(directory / "config.json", os.O_RDWR)
    except FileNotFoundError:
        yield -1
        return
    with sys_.closing(lock):
        while True:
            with contextlib.suppress(BlockingIOError):
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            await asyncio.sleep(LOCK_POLL_SECONDS)
        yield lock


async def receive(connection: socket.socket) -> tuple[bytes, list[int]]:
    """Return the next message with its descriptors. The message is empty if the connection is closed."""
    loop = asyncio.get_running_loop()
    ready = asyncio.Event()
    loop.add_reader(connection.fileno(), ready.set)
    try:
        await ready.wait()
        return files.receive(connection, 4096, 1)
    except OSError:
        return b"", []
    finally:
        loop.remove_reader(connection.fileno())


async def _send(connection: socket.socket, data: bytes, descriptors: list[int]) -> None:
    while True:
        try:
            socket.send_fds(connection, [data], descriptors)
        except BlockingIOError:
            await writable(connection.fileno())
        else:
            return


class Launcher:
    """Starts the launcher at the first request, and again when it has died."""

    def __init__(self, *, isolated: bool) -> None:
        self._arguments = ["isolated"] if isolated else []
        self._process: subprocess.Popen[bytes] | None = None
        self._socket: socket.socket | None = None
        self._sending = asyncio.Lock()

    @property
    def pid(self) -> int:
        """The launcher's process id, or 0 if it is not running."""
        return self._process.pid if self._process else 0

    def _start(self) -> socket.socket:
        """Start the launcher without waiting for it."""
        self.close()
        mine, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with its, starting_daemon():
            self._process = subprocess.Popen(  # noqa: S603 - our own program
                [sys.executable, "-I", "-S", str(PROGRAM), str(its.fileno()), *self._arguments],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                pass_fds=(its.fileno(),),
                start_new_session=True,
                env={"PATH": os.environ.get("PATH", os.defpath)},
            )
        mine.setblocking(False)
        self._socket = mine
        return mine

    async def send(self, request: Mapping[str, Any], streams: Sequence[int] = ()) -> socket.socket:
        """Send a request and return the socket for its responses.

        Raises RuntimeDriverError if the launcher cannot start.
        """
        mine, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        mine.setblocking(False)
        with its:
            for _ in range(2):
                try:
                    await self._deliver(json.dumps(request).encode(), [its.fileno(), *streams])
                except OSError:
                    self.close()  # it has died, so retry with a new one
                else:
                    return mine
        mine.close()
        raise RuntimeDriverError("cannot start the launcher of the process runtime")

    async def _deliver(self, data: bytes, descriptors: list[int]) -> None:
        async with self._sending:
            await _send(self._socket or self._start(), data, descriptors)

    async def run(self, kind: str, directory: Path, lock: int, reason: str, clients: Sequence[int] = ()) -> None:
        """Start a sandbox or container under its `launch_lock`. Raises RuntimeDriverError if it does not start."""
        (directory / "run.json").unlink(missing_ok=True)  # of an earlier boot of the machine
        for _ in range(2):
            responses = await self.send({"kind": kind, "directory": str(directory)}, [lock, *clients])
            with responses:
                problem, _ = await receive(responses)
            if problem:
                raise RuntimeDriverError(problem.decode(errors="replace"), reason=reason)
            if (directory / "run.json").exists():
                return
            # The socket was closed without a result, so the launcher died before it forked.
        raise RuntimeDriverError(f"the {kind}'s helper process exited unexpectedly", reason=reason)

    def close(self) -> None:
        """Stop the launcher. Its children keep running."""
        if self._socket is not None:
            self._socket.close()
            self._socket = None
        if self._process is not None:
            try:
                self._process.wait(CLOSE_SECONDS)  # it handles the queued requests and exits
            except subprocess.TimeoutExpired:
                self._process.kill()
                self._process.wait()
            self._process = None


class MonitorLink:
    """Starts the monitor when a container needs it, and again when it has died."""

    def __init__(self, launcher: Launcher, state_dir: Path) -> None:
        self._launcher = launcher
        self._state_dir = state_dir
        self._connection: socket.socket | None = None
        self._connecting = asyncio.Lock()
        self._supervisor: asyncio.Task[None] | None = None

    async def serve(self, container_id: str) -> None:
        """Return once the monitor serves a container.

        A new monitor also finds all others. Raises RuntimeDriverError.
        """
        for _ in range(MONITOR_ATTEMPTS):
            connection = await self._connect()
            mine, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
            with mine:
                with its, contextlib.suppress(OSError):
                    await _send(connection, container_id.encode(), [its.fileno()])
                response, _ = await receive(mine)
            if response == monitor.SERVED:
                return
            await asyncio.sleep(MONITOR_RESTART_SECONDS)
        raise RuntimeDriverError("cannot start the monitor of the process runtime", reason="RunContainerError")

    async def _connect(self) -> socket.socket:
        async with self._connecting:
            if self._connection is None:
                self._connection = await self._launcher.send({"kind": "monitor", "directory": str(self._state_dir)})
                if self._supervisor is not None and self._supervisor is not asyncio.current_task():
                    self._supervisor.cancel()
                self._supervisor = asyncio.create_task(self._supervise(self._connection))
            return self._connection

    async def _supervise(self, connection: socket.socket) -> None:
        """Log the monitor's problems, and replace it when it exits, unless another driver has done that."""
        with connection:
            while True:
                message, _descriptors = await receive(connection)
                if not message.startswith(monitor.PROBLEM):
                    break
                container_id, _, problem = message.removeprefix(monitor.PROBLEM).decode(errors="replace").partition(" ")
                log.warning("container_monitor_failed", container=container_id, error=problem)
        self._connection = None
        if message != monitor.REPLACED:
            log.warning("container_monitor_exited", effect="logs and exits are delayed until it has restarted")
        while message != monitor.REPLACED and self._connection is None:
            await asyncio.sleep(MONITOR_RESTART_SECONDS)
            with contextlib.suppress(RuntimeDriverError, OSError):
                await self._connect()

    async def close(self) -> None:
        """Disconnect. The monitor keeps serving its containers."""
        if self._supervisor is not None:
            self._supervisor.cancel()
            await asyncio.gather(self._supervisor, return_exceptions=True)
        if self._connection is not None:
            self._connection.close()
        self._connection = self._supervisor = None
