"""Exec and attach: Kubernetes' remote command protocol as a `ContainerStream`."""

import asyncio
import json
import math
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, ExecResult, ExecTimeoutError
from windlass_runtime.cri import translate
from windlass_runtime.cri.client import CallTimeoutError, CriClient
from windlass_runtime.cri.execs import Command, Commands
from windlass_runtime.cri.inventory import Inventory
from windlass_runtime.cri.separate_input import SeparateInput
from windlass_runtime.cri.spdy import SpdyConnection
from windlass_runtime.read_ahead import ReadAhead, process_exists

KILL_SECONDS = 2.0
"""How long the runtime may take to kill a command that has timed out. containerd also waits for its children."""
DETACHED_SECONDS = 2.0
"""If a container still runs this long after its streams have ended, the client has only detached."""
KILLED = 137


def exit_code(result: bytes) -> int:
    """Return the exit code in the `Status` that ends a command.

    Raises RuntimeDriverError if the command did not run.
    """
    try:
        status = json.loads(result)
    except ValueError:
        raise RuntimeDriverError("the connection to the runtime was lost") from None
    if status.get("status") == "Success":
        return 0
    for cause in (status.get("details") or {}).get("causes") or ():
        if cause.get("reason") == "ExitCode":
            return int(cause["message"])
    raise RuntimeDriverError(status.get("message", "").removeprefix("Internal error occurred: "), reason="ExecFailed")


async def _connect(url: str, *, stdin: bool, tty: bool) -> SpdyConnection:
    return await SpdyConnection.open(url, ["error", *["stdin"] * stdin, "stdout", "resize" if tty else "stderr"])


class _Stream:
    """What exec and attach have in common. Without `closes_stdin`, the end of the input is not forwarded."""

    def __init__(
        self, connection: SpdyConnection, is_running: Callable[[], bool], *, tty: bool, closes_stdin: bool
    ) -> None:
        self._connection = connection
        self._tty = tty
        self._closes_stdin = closes_stdin
        self._result = b""
        self._ahead = ReadAhead(connection.receive, lambda: asyncio.sleep(0, result=is_running()))

    async def output(self) -> AsyncIterator[tuple[str, bytes]]:
        """Yield the output, until the process has exited or the connection is closed."""
        while received := await self._ahead.receive():
            name, data = received
            if name == "error":
                self._result += data
                return  # it is the last message, and the server may linger for the client to close
            yield name, data

    async def write(self, data: bytes) -> None:
        """Write to stdin. Data is discarded after the process has exited."""
        with suppress(OSError):
            await self._connection.write("stdin", data)

    async def close_stdin(self) -> None:
        """End the input."""
        if self._closes_stdin:
            with suppress(OSError):
                self._connection.end("stdin")

    async def resize(self, width: int, height: int) -> None:
        """Set the terminal's size."""
        if self._tty:
            with suppress(OSError):
                await self._connection.write("resize", json.dumps({"Width": width, "Height": height}).encode())


class ExecStream(_Stream):
    """The streams of a command."""

    def __init__(
        self, connection: SpdyConnection, commands: Commands, command: Command, *, stdin: bool, tty: bool
    ) -> None:
        super().__init__(connection, lambda: bool(command.pids()), tty=tty, closes_stdin=stdin)
        self._commands = commands
        self._command = command

    async def output(self) -> AsyncIterator[tuple[str, bytes]]:
        """Yield the command's output."""
        async for piece in super().output():
            self._command.note_started()
            yield piece

    async def wait(self) -> int:
        """Return the exit code. Raises RuntimeDriverError."""
        return exit_code(self._result)

    async def close(self) -> None:
        """Close the connection, and hang up the command unless it has exited."""
        self._ahead.close()
        self._connection.close()
        await self._commands.end(self._command, has_exited=bool(self._result))


class AttachStream(_Stream):
    """The streams of a container's first process."""

    def __init__(
        self,
        connection: SpdyConnection,
        inventory: Inventory,
        container: ContainerStatus,
        *,
        tty: bool,
        closes_stdin: bool,
    ) -> None:
        super().__init__(connection, lambda: process_exists(container.pid), tty=tty, closes_stdin=closes_stdin)
        self._inventory = inventory
        self._container_id = container.id

    async def wait(self) -> int:
        """Return the container's exit code, which the protocol does not carry, or 0 if it still runs.

        Raises RuntimeDriverError if the output was cut.
        """
        exit_code(self._result)  # raises unless the runtime has reported success
        with suppress(TimeoutError):
            await asyncio.wait_for(self._inventory.wait_exit(self._container_id), DETACHED_SECONDS)
        return next(
            (container.exit_code for container in await self._inventory.containers(id=self._container_id)), KILLED
        )

    async def close(self) -> None:
        """Detach."""
        self._ahead.close()
        self._connection.close()


class SeparateInputStream(AttachStream):
    """The streams of a container that has no terminal, and whose stdin outlives its clients."""

    def __init__(
        self, connection: SpdyConnection, inventory: Inventory, container: ContainerStatus, stdin: SeparateInput
    ) -> None:
        super().__init__(connection, inventory, container, tty=False, closes_stdin=False)
        self._stdin = stdin
        self._pid = container.pid

    async def write(self, data: bytes) -> None:
        """Write to stdin. Data is discarded after the process has exited; any other loss makes `wait` fail."""
        try:
            await self._stdin.write(data)
        except OSError, RuntimeDriverError:
            if process_exists(self._pid):
                self._connection.close()

    async def close(self) -> None:
        """Detach."""
        self._stdin.close()
        await super().close()


class Streams:
    """Runs commands in a node's containers, and attaches to them. Every method raises RuntimeDriverError."""

    def __init__(self, client: CriClient, inventory: Inventory) -> None:
        self._client = client
        self._inventory = inventory
        self._commands = Commands()

    async def _running(self, container_id: str) -> ContainerStatus:
        known = [
            container for container in self._inventory.running() if container.id == container_id
        ]  # saves a call in every exec
        for found in known or await self._inventory.containers(id=container_id):
            if found.state is ContainerState.RUNNING:
                return found
        raise RuntimeDriverError(f"container {container_id[:12]} is not running", reason="ContainerNotRunning")

    async def exec_sync(
        self, container_id: str, command: Sequence[str], timeout_seconds: float, max_output_bytes: int
    ) -> ExecResult:
        """Run a command to completion. CRI counts whole seconds, and returns stdout and stderr apart."""
        seconds = max(math.ceil(timeout_seconds), 0)
        begun = self._commands.begin(container_id)
        try:
            done = await self._client.call(
                "ExecSync",
                seconds + KILL_SECONDS if seconds else None,
                container_id=container_id,
                cmd=command,
                timeout=seconds,
            )
        except CallTimeoutError:
            raise ExecTimeoutError(f"command timed out after {timeout_seconds:g} s", reason="ExecTimeout") from None
        finally:
            await self._commands.end(begun, has_exited=True)  # the runtime kills it when the call ends
        return ExecResult(done.exit_code, (done.stdout + done.stderr)[:max_output_bytes])

    async def exec(self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool) -> ExecStream:
        """Start a command and connect to it."""
        container = await self._running(container_id)
        streams = {"stdin": stdin, "stdout": True, "stderr": not tty, "tty": tty}
        response = await self._client.call("Exec", container_id=container_id, cmd=command, **streams)
        begun = self._commands.begin(container_id, container.pid)
        try:
            connection = await _connect(response.url, stdin=stdin, tty=tty)
        except BaseException:
            await self._commands.end(begun, has_exited=True)
            raise
        return ExecStream(connection, self._commands, begun, stdin=stdin, tty=tty)

    async def attach(self, container_id: str, *, stdin: bool) -> AttachStream:
        """Connect to a container's first process."""
        container = await self._running(container_id)
        records = map(translate.record_of, await self._inventory.listed_containers(id=container_id))
        record = next(records, {})
        tty = bool(record.get("tty"))
        stdin_once = bool(record.get("stdin_once"))
        if stdin and not (tty or stdin_once):
            output = await self._attach_streams(container_id, stdin=False, tty=False)
            separate = SeparateInput(lambda: self._attach_stdin(container_id))
            return SeparateInputStream(output, self._inventory, container, separate)
        connection = await self._attach_streams(container_id, stdin=stdin, tty=tty)
        # Without `stdin_once`, containerd would end the client's output together with its input.
        return AttachStream(connection, self._inventory, container, tty=tty, closes_stdin=stdin and stdin_once)

    async def _attach_streams(self, container_id: str, *, stdin: bool, tty: bool) -> SpdyConnection:
        streams = {"stdin": stdin, "stdout": True, "stderr": not tty, "tty": tty}
        response = await self._client.call("Attach", container_id=container_id, **streams)
        return await _connect(response.url, stdin=stdin, tty=tty)

    async def _attach_stdin(self, container_id: str) -> SpdyConnection:
        response = await self._client.call("Attach", container_id=container_id, stdin=True)
        return await SpdyConnection.open(response.url, ["error", "stdin"])
