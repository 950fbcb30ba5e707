"""Streams of simulated processes, with simulated output and exit codes."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

from windlass import Clock
from windlass.aio import first


class HollowStream:
    """Yields the given output, and then echoes its input if it has one.

    `ended` waits for the simulated process to exit, and returns its exit code.
    """

    def __init__(
        self, output: Sequence[tuple[str, bytes]], ended: Callable[[], Awaitable[int]], *, stdin: bool
    ) -> None:
        self._output = output
        self._ended = ended
        self._input: asyncio.Queue[bytes] = asyncio.Queue(64)
        self._written = asyncio.Event()
        self._closed = asyncio.Event()
        if not stdin:
            self._closed.set()
        self.sizes: list[tuple[int, int]] = []

    async def output(self) -> AsyncIterator[tuple[str, bytes]]:
        """Yield the output, then the input as it comes, like `cat`."""
        for piece in self._output:
            yield piece
        while not (self._closed.is_set() and self._input.empty()):
            if self._input.empty():
                await first(self._written.wait(), self._closed.wait())
                self._written.clear()
            elif data := self._input.get_nowait():
                yield "stdout", data

    async def write(self, data: bytes) -> None:
        """Queue input. Waits while the output is not being read."""
        if not self._closed.is_set():
            await self._input.put(data)
            self._written.set()

    async def close_stdin(self) -> None:
        """End the input."""
        self._closed.set()

    async def resize(self, width: int, height: int) -> None:
        """Remember the size."""
        self.sizes.append((width, height))

    async def wait(self) -> int:
        """Return the simulated exit code."""
        await self._closed.wait()
        return await self._ended()

    async def close(self) -> None:
        """End the input."""
        self._closed.set()


async def after(clock: Clock, seconds: float, code: int) -> int:
    """Return an exit code after a delay."""
    if seconds > 0:
        await clock.sleep(seconds)
    return code
