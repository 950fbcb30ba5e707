"""Middleware that compresses large responses."""

import asyncio
import zlib
from collections.abc import AsyncIterator, Callable
from functools import partial

import falcon.asgi

from windlass.api.http.body import GZIP_WINDOW
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import LongBody

LEVEL = 1
"""The fastest level, as in kube-apiserver: higher ones cost much more CPU time for little gain."""
THREAD_BYTES = 128 * 1024
"""Larger data is compressed in a thread, where zlib releases the interpreter lock."""


class Compression:
    """Applies gzip to a body above a size threshold, if the client accepts it."""

    def __init__(self, threshold_bytes: int) -> None:
        self._threshold_bytes = threshold_bytes

    async def process_response(self, req: ApiRequest, resp: falcon.asgi.Response, *_outcome: object) -> None:
        """Compress the body."""
        body = resp.data
        stream = resp.stream
        is_large = isinstance(stream, LongBody) if body is None else len(body) > self._threshold_bytes
        if not is_large or "gzip" not in req.header(b"accept-encoding").lower():
            return
        if resp.text is not None or resp.get_header("content-encoding") or "no-transform" in (resp.cache_control or ""):
            return
        if body is not None:
            resp.data = await _run(partial(zlib.compress, level=LEVEL, wbits=GZIP_WINDOW), body)
        elif isinstance(stream, LongBody):
            resp.stream = _compressed(stream)
        resp.set_header("content-encoding", "gzip")
        resp.append_header("vary", "Accept-Encoding")


async def _compressed(body: LongBody) -> AsyncIterator[bytes]:
    compressor = zlib.compressobj(LEVEL, wbits=GZIP_WINDOW)
    async for chunk in body:
        yield await _run(compressor.compress, chunk)
    yield compressor.flush()


async def _run(compress: Callable[[bytes], bytes], data: bytes) -> bytes:
    return await asyncio.to_thread(compress, data) if len(data) > THREAD_BYTES else compress(data)
