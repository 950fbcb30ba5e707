"""Moves blobs between the network and the disk, a piece at a time."""

from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from pathlib import Path

from windlass_images.server.blobs import Upload, on_disk

PIECE_BYTES = 1 << 20


async def receive(
    upload: Upload, chunks: AsyncIterator[bytes], digest: str = "", writing: Callable[..., Awaitable[None]] = on_disk
) -> None:
    """Append to an upload, complete it if a digest is given, and close it. An upload that fails is removed.

    `writing` makes the blocking calls that take space.
    """
    has_failed = True
    try:
        pending = bytearray()
        async for chunk in chunks:
            pending += chunk
            if len(pending) >= PIECE_BYTES:
                await writing(upload.write, bytes(pending))
                pending.clear()
        if pending:
            await writing(upload.write, bytes(pending))
        if digest:
            await on_disk(upload.complete, digest)
        has_failed = False
    finally:
        await on_disk(lambda: upload.close(discard=has_failed))


async def read_pieces(path: Path, start: int, end: int) -> AsyncGenerator[bytes]:
    """Yield a file's content from `start` to before `end`."""
    with await on_disk(lambda: path.open("rb")) as file:
        file.seek(start)
        while piece := await on_disk(file.read, min(PIECE_BYTES, end - file.tell())):
            yield piece


async def as_chunks(data: bytes) -> AsyncIterator[bytes]:
    """Yield content that is already in memory."""
    yield data
