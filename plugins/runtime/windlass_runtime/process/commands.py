"""exec and attach for the running containers of the process runtime."""

import asyncio
from collections.abc import Callable, Mapping, Sequence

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

        def exit_code() -> int:
            found = self._records.container(container_id)
            return found.exit_code if found is not None else LOST_EXIT_CODE

        return await start_attach(self._records.container_dir(container_id), exit_code, stdin=stdin)
