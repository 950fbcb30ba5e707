"""Formats a runtime's log lines for `kubectl logs`, with limits and timestamps."""

import asyncio
from collections.abc import AsyncIterator

from windlass.plugin.interfaces.runtime import LogLine
from windlass_hostlib.workers import LogOptions

FLUSH_BYTES = 32 * 1024


def stream(lines: AsyncIterator[LogLine], options: LogOptions) -> AsyncIterator[bytes]:
    """Return the chunks of a response. A followed line is sent without waiting for the next."""
    chunks = _formatted(lines, options)
    return _joined(chunks) if options.follow else chunks


async def _formatted(lines: AsyncIterator[LogLine], options: LogOptions) -> AsyncIterator[bytes]:
    """Yield chunks: whole lines when following, larger pieces otherwise; stop at the byte limit.

    A line that arrives in pieces gets one timestamp.
    """
    left = options.limit_bytes
    buffer = bytearray()
    continues: dict[str, bool] = {}
    async for line in lines:
        is_stamped = options.timestamps and not continues.get(line.stream)
        data = line.timestamp.encode() + b" " + line.content if is_stamped else line.content
        continues[line.stream] = not line.content.endswith(b"\n")
        if left >= 0:
            data = data[:left]
            left -= len(data)
        buffer += data
        if options.follow or len(buffer) >= FLUSH_BYTES:
            yield bytes(buffer)
            buffer.clear()
        if left == 0:
            break
    if buffer:
        yield bytes(buffer)


async def _joined(chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    """Join the chunks that are available at once. Each would be a write of its own, here and in the API server."""
    buffer = bytearray()
    has_changed = asyncio.Event()
    has_space = asyncio.Event()

    async def read() -> None:
        async for chunk in chunks:
            buffer.extend(chunk)
            has_changed.set()
            if len(buffer) >= FLUSH_BYTES:
                has_space.clear()
                await has_space.wait()

    reading = asyncio.ensure_future(read())  # a TaskGroup must not contain a `yield`
    reading.add_done_callback(lambda _: has_changed.set())
    try:
        while buffer or not reading.done():
            await has_changed.wait()
            has_changed.clear()
            data = bytes(buffer)
            buffer.clear()
            has_space.set()
            if data:
                yield data
        reading.result()
    finally:
        reading.cancel()
        await asyncio.gather(reading, return_exceptions=True)
