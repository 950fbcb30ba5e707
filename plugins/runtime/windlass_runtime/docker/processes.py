"""Runs commands in Docker containers, and attaches to commands and containers."""

import asyncio
import contextlib
import os
import signal
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from typing import Any

from windlass import RuntimeDriverError
from windlass.backoff import Backoff
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ExecResult, ExecTimeoutError
from windlass_runtime.docker.engine import UNAVAILABLE, DockerApiError, DockerEngine
from windlass_runtime.docker.hijack import open_stream
from windlass_runtime.docker.logs import FrameParser
from windlass_runtime.http_upgrade import Connection
from windlass_runtime.read_ahead import Piece, ReadAhead, process_exists

CHUNK = 1 << 16
FIRST_POLL_SECONDS = 0.002
MAX_POLL_SECONDS = 0.25
RESIZE_TRIES = 10
STARTING_POLLS = 40
STARTING_POLL_SECONDS = 0.05
HANGUP_SECONDS = 1.0
DISCARD_SECONDS = 2.0
BUFFER_BYTES = 1_000_000
"""`DISCARD_SECONDS` after a process's exit, Docker discards the output that has not fitted into a
buffer of this size.
"""
START_FAILED = b"OCI runtime exec failed"
"""Docker reports a command that it cannot start as that command's output, which begins with this."""
log = get_logger(__name__)


class DockerStream:
    """A ContainerStream over a hijacked connection.

    `exit_code` waits for the process to exit, and `hang_up` terminates it.

    `check_start` receives the first output, and raises if that is Docker's error. `find_pid` returns 0 after the exit.
    """

    def __init__(  # noqa: PLR0913 - the calls that differ between exec and attach, by keyword
        self,
        connection: Connection,
        *,
        tty: bool,
        exit_code: Callable[[], Awaitable[int]],
        resize: Callable[[int, int], Awaitable[None]],
        find_pid: Callable[[], Awaitable[int]],
        hang_up: Callable[[], Awaitable[None]] | None = None,
        check_start: Callable[[bytes], Awaitable[None]] | None = None,
    ) -> None:
        self._reader, self._writer = connection
        self._tty = tty
        self._exit_code = exit_code
        self._resize = resize
        self._hang_up = hang_up
        self._check_start = check_start
        self._ended = False
        self._closed = False
        self._find_pid = find_pid
        self._pid = 0
        self._is_visible = False
        self._ahead = ReadAhead(self._receive, self._is_running)

    async def _receive(self) -> Piece | None:
        chunk = await self._reader.read(CHUNK)
        return ("stdout", chunk) if chunk else None

    async def _is_running(self) -> bool:
        if not self._pid:
            self._pid = await self._find_pid()
        if not process_exists(self._pid):
            return False
        self._is_visible = True  # it never is if Docker runs in another PID namespace
        return True

    async def output(self) -> AsyncIterator[tuple[str, bytes]]:
        """Yield the process's output, until it has exited or the connection is closed.

        Raises RuntimeDriverError at the end if a part may be missing.
        """
        parser = FrameParser()
        check_start = self._check_start
        while not self._closed:
            piece = await self._ahead.receive()
            if piece is None:
                break
            for name, data in [piece] if self._tty else parser.feed(piece[1]):
                if check_start:
                    await check_start(data)
                    check_start = None
                yield name, data
        if parser.is_within_frame and not self._closed:
            raise RuntimeDriverError("the connection to Docker was lost", reason=UNAVAILABLE)
        self._ended = True
        was_full = self._ahead.rest_bytes >= BUFFER_BYTES
        if self._is_visible and was_full and self._ahead.delay_seconds > DISCARD_SECONDS:
            raise RuntimeDriverError("Docker may have discarded the end of the output, because the node was overloaded")

    async def write(self, data: bytes) -> None:
        """Write to stdin. Data is discarded after the process has exited."""
        if self._writer.is_closing():  # uvloop would raise RuntimeError
            return
        with contextlib.suppress(ConnectionError):
            self._writer.write(data)
            await self._writer.drain()

    async def close_stdin(self) -> None:
        """End stdin by closing this half of the connection."""
        with contextlib.suppress(OSError):
            if not self._writer.is_closing() and self._writer.can_write_eof():
                self._writer.write_eof()

    async def resize(self, width: int, height: int) -> None:
        """Set the terminal's size."""
        if self._tty:
            await self._resize(width, height)

    async def wait(self) -> int:
        """Return the exit code."""
        return await self._exit_code()

    async def close(self) -> None:
        """Close the connection, and hang up the process unless it has exited."""
        if self._closed:
            return
        self._closed = True
        self._ahead.close()
        if self._ended:  # Docker may never read the rest of stdin, for which `close` would wait
            self._writer.transport.abort()
        else:
            self._writer.close()
        if self._hang_up is not None and not self._ended:
            await self._hang_up()


class PersistentStdinStream(DockerStream):
    """The streams of a container whose stdin outlives its clients (no `stdin_once`)."""

    async def close_stdin(self) -> None:
        """Do nothing: Docker would close the client's output together with its input."""


class Processes:
    """Exec and attach on one engine."""

    def __init__(self, engine: DockerEngine) -> None:
        self._engine = engine

    async def _begin(
        self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool, user: str = ""
    ) -> tuple[str, Connection]:
        body = {"Cmd": list(command), "AttachStdin": stdin, "AttachStdout": True, "AttachStderr": True, "Tty": tty}
        if user:
            body["User"] = user
        exec_id = (await self._engine.request("POST", f"/containers/{container_id}/exec", body=body))["Id"]
        return exec_id, await open_stream(self._engine, f"/exec/{exec_id}/start", {"Detach": False, "Tty": tty})

    async def exec(
        self, container_id: str, command: Sequence[str], *, stdin: bool, tty: bool, user: str = ""
    ) -> DockerStream:
        """Start a command and connect to it."""
        exec_id, connection = await self._begin(container_id, command, stdin=stdin, tty=tty, user=user)
        return DockerStream(
            connection,
            tty=tty,
            exit_code=lambda: self._exit_code(exec_id),
            resize=lambda width, height: self._resize(f"/exec/{exec_id}", width, height),
            find_pid=lambda: self._pid(exec_id),
            hang_up=lambda: self._hang_up(exec_id),
            check_start=lambda output: self._check_start(exec_id, output),
        )

    async def attach(
        self, container_id: str, config: Mapping[str, Any], *, stdin: bool, exit_code: Callable[[], Awaitable[int]]
    ) -> DockerStream:
        """Connect to a container's own streams. `config` is the `Config` of its inspect result."""
        query = f"stream=1&stdout=1&stderr=1&stdin={int(stdin)}"
        connection = await open_stream(self._engine, f"/containers/{container_id}/attach?{query}")
        kind = DockerStream if config.get("StdinOnce") else PersistentStdinStream
        return kind(
            connection,
            tty=bool(config.get("Tty")),
            exit_code=exit_code,
            resize=lambda width, height: self._resize(f"/containers/{container_id}", width, height),
            find_pid=lambda: self._first_pid(container_id),
        )

    async def _first_pid(self, container_id: str) -> int:
        """Return the pid of a container's first process once it has started, and 0 after its exit."""
        while True:
            try:
                state = (await self._engine.request("GET", f"/containers/{container_id}/json"))["State"]
            except RuntimeDriverError:
                return 0
            if state.get("Status") != "created":
                return int(state.get("Pid") or 0)
            await asyncio.sleep(STARTING_POLL_SECONDS)

    async def exec_sync(
        self, container_id: str, command: Sequence[str], *, timeout_seconds: float, max_output_bytes: int
    ) -> ExecResult:
        """Run a command to completion. Output beyond `max_output_bytes` is read and discarded."""
        exec_id, connection = await self._begin(container_id, command, stdin=False, tty=False)
        output = bytearray()
        try:
            async with asyncio.timeout(timeout_seconds if timeout_seconds > 0 else None):
                parser = FrameParser()
                while chunk := await connection[0].read(CHUNK):
                    for _, data in parser.feed(chunk):
                        output += data[: max(0, max_output_bytes - len(output))]
                code = await self._exit_code(exec_id)
        except TimeoutError:
            await self._signal(exec_id, signal.SIGKILL)
            raise ExecTimeoutError(f"command timed out after {timeout_seconds:g} s", reason="ExecTimeout") from None
        except BaseException as error:
            with contextlib.suppress(RuntimeDriverError):
                await self._signal(exec_id, signal.SIGKILL)
            if isinstance(error, OSError):
                raise RuntimeDriverError(f"the connection to Docker was lost: {error}", reason=UNAVAILABLE) from error
            raise
        finally:
            connection[1].close()
        await self._check_start(exec_id, bytes(output))
        return ExecResult(code, bytes(output))

    async def _check_start(self, exec_id: str, output: bytes) -> None:
        """Raise RuntimeDriverError if a command was not started. A command that only prints the same text has a pid."""
        if output.startswith(START_FAILED) and not await self._pid(exec_id, or_exited=True):
            raise RuntimeDriverError(output.decode(errors="replace").strip(), reason="ExecFailed")

    async def _inspect(self, exec_id: str) -> Mapping[str, Any]:
        try:
            found: Mapping[str, Any] = await self._engine.request("GET", f"/exec/{exec_id}/json")
        except DockerApiError as error:
            raise RuntimeDriverError(f"cannot inspect the exec process: {error.explanation}") from error
        return found

    async def _exit_code(self, exec_id: str) -> int:
        """Poll for the exit code. Docker records it just after the output has ended, so the first polls are quick."""
        backoff = Backoff(FIRST_POLL_SECONDS, MAX_POLL_SECONDS)
        while True:
            found = await self._inspect(exec_id)
            if not found.get("Running"):
                code = found.get("ExitCode")
                return 137 if code is None else int(code)
            await asyncio.sleep(backoff.next_seconds())

    async def _pid(self, exec_id: str, *, or_exited: bool = False) -> int:
        """Return a command's pid once it has started. After its exit, return 0 unless `or_exited` is set."""
        for _ in range(STARTING_POLLS):
            try:
                found = await self._inspect(exec_id)
            except RuntimeDriverError as error:
                log.debug("exec_not_found", error=str(error))
                return 0
            pid = int(found.get("Pid") or 0)
            if found.get("ExitCode") is not None:
                return pid if or_exited else 0
            if pid > 1:
                return pid
            await asyncio.sleep(STARTING_POLL_SECONDS)
        return 0

    async def _signal(self, exec_id: str, number: signal.Signals) -> bool:
        """Signal a command's process group. Return False if it has already exited.

        Docker's API cannot signal a command. But its process runs on this machine, as the leader of its own session.
        """
        pid = await self._pid(exec_id)
        if pid <= 1:
            return False
        try:
            if os.getpgid(pid) == pid:
                os.killpg(pid, number)
            else:
                os.kill(pid, number)
        except ProcessLookupError:
            return False
        return True

    async def _hang_up(self, exec_id: str) -> None:
        """Send SIGHUP, and SIGKILL after `HANGUP_SECONDS`."""
        if not await self._signal(exec_id, signal.SIGHUP):
            return
        try:
            async with asyncio.timeout(HANGUP_SECONDS):
                await self._exit_code(exec_id)
        except TimeoutError:
            await self._signal(exec_id, signal.SIGKILL)

    async def _resize(self, path: str, width: int, height: int) -> None:
        """Set a terminal's size, and retry while the command is still starting."""
        backoff = Backoff(FIRST_POLL_SECONDS)
        for _ in range(RESIZE_TRIES):
            try:
                await self._engine.request("POST", f"{path}/resize", params={"w": str(width), "h": str(height)})
            except DockerApiError as error:
                log.debug("resize_refused", error=str(error.explanation))
                await asyncio.sleep(backoff.next_seconds())
            else:
                return
