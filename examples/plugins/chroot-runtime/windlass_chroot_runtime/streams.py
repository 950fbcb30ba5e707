"""The streams of commands in containers, and container logs."""

import asyncio
import os
import signal
from collections.abc import AsyncIterator, Callable, Sequence
from datetime import datetime
from pathlib import Path

from windlass.plugin.interfaces.runtime import LogLine

CHUNK = 65536
POLL_SECONDS = 0.1


class CommandStream:
    """A `ContainerStream` to a command that runs in a session of its own."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self._process = process

    @classmethod
    async def begin(cls, command: Sequence[str], *, stdin: bool) -> CommandStream:
        """Start the command."""
        pipe = asyncio.subprocess.PIPE
        nothing = asyncio.subprocess.DEVNULL
        return cls(
            await asyncio.create_subprocess_exec(
                *command, stdin=pipe if stdin else nothing, stdout=pipe, stderr=pipe, start_new_session=True
            )
        )

    async def output(self) -> AsyncIterator[tuple[str, bytes]]:
        """Yield the command's output until both streams are closed."""
        pieces: asyncio.Queue[tuple[str, bytes]] = asyncio.Queue(maxsize=8)

        async def read(name: str, stream: asyncio.StreamReader | None) -> None:
            while stream is not None:
                data = await stream.read(CHUNK)
                if not data:
                    break
                await pieces.put((name, data))
            await pieces.put((name, b""))

        readers = [asyncio.ensure_future(read(name, getattr(self._process, name))) for name in ("stdout", "stderr")]
        try:
            left = len(readers)
            while left:
                name, data = await pieces.get()
                if data:
                    yield name, data
                else:
                    left -= 1
        finally:
            for reader in readers:
                reader.cancel()

    async def write(self, data: bytes) -> None:
        """Send to stdin."""
        if self._process.stdin is not None:
            self._process.stdin.write(data)
            await self._process.stdin.drain()

    async def close_stdin(self) -> None:
        """Close stdin."""
        if self._process.stdin is not None:
            self._process.stdin.close()

    async def resize(self, width: int, height: int) -> None:
        """Do nothing: there are no terminals."""

    async def wait(self) -> int:
        """Return the exit code."""
        code = await self._process.wait()
        return code if code >= 0 else 128 - code

    async def close(self) -> None:
        """Kill the command's process group."""
        if self._process.returncode is None:
            os.killpg(self._process.pid, signal.SIGKILL)
        await self._process.wait()


async def read_log(path: Path, *, since: float, tail: int, should_follow: Callable[[], bool]) -> AsyncIterator[LogLine]:
    """Yield a log's lines, and then new ones while `should_follow` returns True."""
    with path.open("rb") as log:
        lines = log.readlines()
        for line in lines[len(lines) - tail :] if 0 <= tail < len(lines) else lines:
            parsed = _parse(line)
            if datetime.fromisoformat(parsed.timestamp[:26] + "+00:00").timestamp() >= since:
                yield parsed
        more = True
        while more:
            more = should_follow()  # checked before the last read, so that no line is missed
            while line := log.readline():
                yield _parse(line)
            if more:
                await asyncio.sleep(POLL_SECONDS)


def _parse(line: bytes) -> LogLine:
    stamp, stream, tag, content = line.split(b" ", 3)
    return LogLine(stamp.decode(), stream.decode(), content if tag == b"F" else content.removesuffix(b"\n"))
