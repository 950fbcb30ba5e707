"""Simulate the crash of a control plane at any of its writes, before or after the server has handled it."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from random import Random

from windlass.client.messages import HttpRequest, HttpResponse, HttpStream, Transport

Before = Callable[[HttpRequest], Awaitable[None]]


class CrashingTransport:
    """The transport of a process that can crash. `before` is awaited before each write, to inject concurrent events."""

    def __init__(self, inner: Transport, random: Random, before: Before) -> None:
        self._inner = inner
        self._random = random
        self._before = before
        self._writes_left: int | None = None
        self.dead = asyncio.Event()

    def crash_after(self, writes: int | None) -> None:
        """Crash the process after this number of further writes. None disables the crash."""
        self._writes_left = writes

    async def request(self, request: HttpRequest) -> HttpResponse:
        """Send a request, or crash the process."""
        # A crashed process sends nothing more: its requests block until their tasks are cancelled.
        if self.dead.is_set():
            await asyncio.Event().wait()
        if request.method == "GET":
            return await self._inner.request(request)
        await self._before(request)
        if self._writes_left is not None:
            self._writes_left -= 1
            if self._writes_left < 0:
                # In half of the crashes, the server handles the write and only the response is lost.
                if self._random.random() < 0.5:
                    await self._inner.request(request)
                self.dead.set()
                await asyncio.Event().wait()
        return await self._inner.request(request)

    @asynccontextmanager
    async def stream(self, request: HttpRequest) -> AsyncIterator[HttpStream]:
        """Send a request and stream the response."""
        async with self._inner.stream(request) as stream:
            yield stream

    async def close(self) -> None:
        """Close the connections."""
        await self._inner.close()
