"""exec and attach for the running containers of the process runtime."""

import asyncio
import socket
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial

from windlass import Clock, RuntimeDriverError
from windlass.aio import within
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, ExecResult, ExecTimeoutError
from windlass_runtime.process.launching import Launcher
from windlass_runtime.process.records import LOST_EXIT_CODE, Records
from windlass_runtime.process.streams import AttachStream, ExecStream, start_attach, start_exec

LaunchBuilder = Callable[..., Mapping[str, object]]
"""Returns an executor's launch for a container, a command, a user and `tty`. Blocking."""


class Commands:
    """Runs commands in containers and attaches to them."""

    def __init__(self, launcher: Launcher, records: Records, clock: Clock, launch: LaunchBuilder | None = None) -> None:
        self._launcher = launcher
        self._records = records
        self._clock = clock
        self._launch = launch
        self._early_clients: dict[str, socket.socket] = {}
        """By container, the shim's end of a connection that was opened before the start."""

    def _check_running(self, container_id: str) -> ContainerStatus:
        found = self._records.container(container_id)
        if found is None:
            raise RuntimeDriverError(f"container {container_id[:12]} not found", reason="NotFound")
        if found.state is not ContainerState.RUNNING:
            raise RuntimeDriverError(f"container {container_id[:12]} is not running", reason="NotRunning")
        return found

    async def start(
        self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool, user: str = ""
    ) -> ExecStream:
        """Start a command. Raises RuntimeDriverError with the reason if that fails."""
        found = self._check_running(container_id)
        if not command:
            raise RuntimeDriverError("no command specified", reason="ExecFailed")
        program: dict[str, object] = {"command": list(command), "user": user}
        if self._launch is not None:
            program = {"launch": await asyncio.to_thread(self._launch, found, command, user, tty=tty)}
        directory = self._records.container_dir(container_id)
        return await start_exec(self._launcher, directory, program, stdin=stdin, tty=tty)

    async def run(
        self, container_id: str, command: Sequence[str], timeout_seconds: float, max_output_bytes: int
    ) -> ExecResult:
        """Run a command to completion, and keep the start of its output. Raises ExecTimeoutError after killing it."""
        stream = await self.start(container_id, command, stdin=False, tty=False)
        kept = bytearray()

        async def finish() -> int:
            async for _, data in stream.output():
                kept.extend(data[: max_output_bytes - len(kept)])
            return await stream.wait()

        try:
            code = await (within(self._clock, timeout_seconds, finish()) if timeout_seconds > 0 else finish())
        except TimeoutError:
            await stream.kill()
            message = f"command {command[0]!r} timed out after {timeout_seconds:g} s"
            raise ExecTimeoutError(message, reason="ExecTimeout") from None
        else:
            return ExecResult(code, bytes(kept))
        finally:
            await stream.close()

    async def attach(self, container_id: str, *, stdin: bool) -> AttachStream:
        """Connect to a container's streams."""
        self._check_running(container_id)
        directory = self._records.container_dir(container_id)
        return await start_attach(directory, partial(self._exit_code, container_id), stdin=stdin)

    def attach_before_start(self, container_id: str, *, stdin: bool) -> AttachStream:
        """Return a connection whose other end the container's shim will get."""
        if container_id in self._early_clients:
            raise RuntimeDriverError("another client is waiting for the container's start", reason="AttachFailed")
        mine, self._early_clients[container_id] = socket.socketpair()
        mine.setblocking(False)
        return AttachStream(mine, partial(self._exit_code, container_id), stdin=stdin)

    @contextmanager
    def early_client(self, container_id: str) -> Iterator[list[int]]:
        """Yield the descriptor for the shim, if a client is waiting. It is closed afterwards."""
        if container_id not in self._early_clients:
            yield []
            return
        with self._early_clients.pop(container_id) as connection:
            yield [connection.fileno()]

    def forget(self, container_id: str) -> None:
        """Disconnect a client that waits for a container's start."""
        connection = self._early_clients.pop(container_id, None)
        if connection is not None:
            connection.close()

    def _exit_code(self, container_id: str) -> int:
        found = self._records.container(container_id)
        return found.exit_code if found is not None else LOST_EXIT_CODE
