"""Docker's hijacked connections: an HTTP upgrade turns a connection into the standard streams of a process.

The SDK returns a blocking socket, which needs a thread even while a shell is idle. This module upgrades an asyncio
connection, so an idle stream costs only a socket.
"""

import asyncio
import json
from typing import Any
from urllib.parse import urlsplit

from windlass import RuntimeDriverError
from windlass_runtime.docker.engine import UNAVAILABLE, DockerEngine, raise_for
from windlass_runtime.lossless_socket import connect

HEAD_LIMIT = 1 << 16
HEAD_SECONDS = 30.0
Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


async def _connect(endpoint: str) -> Connection:
    if endpoint.startswith("unix://"):
        return await connect(endpoint.removeprefix("unix://"))
    parts = urlsplit(endpoint)
    return await connect((parts.hostname or "127.0.0.1", parts.port or 2375))


def request_head(path: str, host: str, body: bytes) -> bytes:
    """Build the upgrade request. Pure. A body that Docker does not expect would become stdin."""
    lines = [
        f"POST {path} HTTP/1.1",
        f"Host: {host}",
        "Connection: Upgrade",
        "Upgrade: tcp",
        "Content-Type: application/json",
        f"Content-Length: {len(body)}",
    ]
    return ("\r\n".join(lines) + "\r\n\r\n").encode() + body


def status_of(head: bytes) -> int:
    """Return the status code of a response head. Pure. Raises ValueError if it is not HTTP."""
    version, code, *_ = head.split(b"\r\n", 1)[0].split(b" ", 2)
    if not version.startswith(b"HTTP/"):
        raise ValueError("the response is not HTTP")
    return int(code)


async def open_stream(engine: DockerEngine, path: str, body: dict[str, Any] | None = None) -> Connection:
    """Request the upgrade and return the connection. Raises as `DockerEngine.request` does."""
    url = urlsplit(await engine.url(path))
    data = json.dumps(body).encode() if body is not None else b""
    try:
        async with asyncio.timeout(HEAD_SECONDS):
            reader, writer = await _connect(engine.endpoint)
            try:
                target = f"{url.path}?{url.query}" if url.query else url.path
                writer.write(request_head(target, url.netloc, data))
                head = await reader.readuntil(b"\r\n\r\n")
                status = status_of(head)
                raise_for(status, (await reader.read(HEAD_LIMIT)).decode("utf-8", "replace") if status >= 400 else "")
            except BaseException:
                writer.close()
                raise
    except TimeoutError:
        raise RuntimeDriverError(f"Docker did not respond within {HEAD_SECONDS:g} s", reason=UNAVAILABLE) from None
    except (OSError, ValueError, asyncio.IncompleteReadError, asyncio.LimitOverrunError) as error:
        raise RuntimeDriverError(f"Docker's stream cannot be opened: {error}", reason=UNAVAILABLE) from error
    return reader, writer
