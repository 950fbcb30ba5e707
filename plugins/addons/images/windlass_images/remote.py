"""A client for the cluster's registry. It uses an API transport, and so its credentials, proxy and failover."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from windlass import NotFoundError, RequestTimeoutError, TooLargeError
from windlass.client import HttpRequest, HttpResponse, HttpStream, Transport, error_of

STALL_SECONDS = 120.0
REPLICATION_SECONDS = 1800.0
"""How long the control planes may take to copy an image to each other."""
MAX_DOCUMENT_BYTES = 4 << 20
MAX_ATTEMPTS = 10
DIGEST_HEADER = "Docker-Content-Digest"
OWNER_HEADER = "windlass-namespace-uid"
NOT_SERVED = "the cluster has no image registry: unblock its plugin windlass-images"


@asynccontextmanager
async def responding(
    transport: Transport, request: HttpRequest, seconds: float = STALL_SECONDS
) -> AsyncIterator[HttpStream]:
    """Yield a successful response, which may take `seconds` to begin. 429 is retried. Raises ApiError."""
    try:
        for attempt in range(1, MAX_ATTEMPTS + 1):
            async with asyncio.timeout(seconds) as deadline, transport.stream(request) as stream:
                if stream.status < 300:
                    deadline.reschedule(None)
                    yield HttpStream(stream.status, stream.headers, without_stalls(stream.chunks))
                    return
                error = error_of(HttpResponse(stream.status, stream.headers, await _read_document(stream)))
            # The registry sets this header on all its responses, so without it the route does not exist.
            if error.code in (404, 405) and "docker-distribution-api-version" not in stream.headers:
                raise NotFoundError(NOT_SERVED)
            if error.code != 429 or attempt == MAX_ATTEMPTS:
                raise error
            await asyncio.sleep(1)
    except TimeoutError:
        raise RequestTimeoutError(f"{request.method} {request.path}: the API server has stopped responding") from None


async def without_stalls(chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    """Yield the chunks of a transfer, which may take any time. Raises TimeoutError if it makes no progress."""
    while True:
        async with asyncio.timeout(STALL_SECONDS):
            chunk = await anext(chunks, None)
        if chunk is None:
            return
        yield chunk


async def read_limited(chunks: AsyncIterator[bytes], limit: int, what: str) -> bytes:
    """Return all chunks. Raises TooLargeError."""
    data = bytearray()
    async for chunk in chunks:
        data += chunk
        if len(data) > limit:
            raise TooLargeError(f"{what} exceeds the limit of {limit} bytes")
    return bytes(data)


async def _read_document(stream: HttpStream) -> bytes:
    return await read_limited(stream.chunks, MAX_DOCUMENT_BYTES, "the registry's response")


async def send(transport: Transport, request: HttpRequest, seconds: float = STALL_SECONDS) -> HttpResponse:
    """Return a successful response of limited size. Raises ApiError."""
    async with responding(transport, request, seconds) as stream:
        return HttpResponse(stream.status, stream.headers, await _read_document(stream))


def repository_path(namespace: str, name: str) -> str:
    """Return the path below which a repository's manifests and blobs are."""
    return f"/v2/{namespace}/{name}"
