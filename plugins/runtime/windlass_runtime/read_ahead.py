"""Takes the rest of a process's output from the runtime as soon as the process has exited.

While a process runs, a slow client slows it down, and nothing is buffered here. After its exit the runtime no longer
waits: Docker discards what is left in its pipes after two seconds, and then reports the exit code as if nothing were
missing. containerd closes its socket. That rest is limited by the runtime's buffers, so it can be kept in memory.
"""

import asyncio
import os
from collections import deque
from collections.abc import Awaitable, Callable

Piece = tuple[str, bytes]
POLL_SECONDS = 0.1
QUERY_SECONDS = 0.3
MAX_BYTES = 16 << 20
"""More than the runtime's buffers. A child that has outlived the process could write for ever."""
UNSURE_BYTES = 4 << 20
"""The limit while the runtime does not report whether the process runs. Docker does not during those two seconds."""
PIPE_BYTES = 512 << 10
"""Reading this much lets the runtime empty the process's pipes."""


def process_exists(pid: int) -> bool:
    """Return whether a process runs, or has not been reaped yet. A runtime reports the pid 0 after the exit."""
    if pid <= 0:
        return False
    try:
        os.kill(pid, 0)
    except OSError as error:
        return isinstance(error, PermissionError)
    return True


class ReadAhead:
    """Wraps `receive`, which returns None at the end.

    Neither it nor `is_running` may raise. The owner must call `close`.
    """

    def __init__(
        self,
        receive: Callable[[], Awaitable[Piece | None]],
        is_running: Callable[[], Awaitable[bool]],
    ) -> None:
        self._receive = receive
        self._is_running = is_running
        self._now = asyncio.get_running_loop().time
        self._pieces: deque[Piece] = deque()
        self._size = 0
        self._has_ended = False
        self._receiving = asyncio.Lock()
        self._client_is_busy = asyncio.Event()
        self._client_is_busy.set()
        self._watching = asyncio.create_task(self._watch())
        self.rest_bytes = 0
        """How much was read ahead after the exit."""
        self.delay_seconds = 0.0
        """The longest time that may have passed between the exit and emptying the pipes."""

    async def receive(self) -> Piece | None:
        """Return the next piece, or None at the end."""
        self._client_is_busy.clear()
        try:
            if not self._pieces:
                await self._read_if_below(1)
        finally:
            self._client_is_busy.set()
        if not self._pieces:
            return None
        piece = self._pieces.popleft()
        self._size -= len(piece[1])
        return piece

    def close(self) -> None:
        """Stop watching the process."""
        self._watching.cancel()

    async def _read_if_below(self, limit_bytes: int) -> int:
        """Buffer one piece, and return its size. Return 0 at the limit and at the end."""
        async with self._receiving:
            if self._has_ended or self._size >= limit_bytes:
                return 0
            piece = await self._receive()
            if piece is None:
                self._has_ended = True
                return 0
            self._pieces.append(piece)
            self._size += len(piece[1])
            return len(piece[1])

    async def _watch(self) -> None:
        """Poll the process, but only while the client is not waiting for output. An idle shell costs nothing."""
        while not self._has_ended:
            await self._client_is_busy.wait()
            since = self._now()
            await asyncio.sleep(POLL_SECONDS)
            if self._has_ended or not self._client_is_busy.is_set():
                continue
            try:
                async with asyncio.timeout(QUERY_SECONDS):
                    is_running = await self._is_running()
            except TimeoutError:
                while await self._read_if_below(UNSURE_BYTES):
                    continue
                continue
            if not is_running:
                await self._read_rest(since)
                return

    async def _read_rest(self, since: float) -> None:
        while True:
            size = await self._read_if_below(MAX_BYTES)
            if not size:
                return
            if self.rest_bytes < PIPE_BYTES:
                self.delay_seconds = self._now() - since
            self.rest_bytes += size
