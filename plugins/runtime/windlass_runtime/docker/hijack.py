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
from windlass_runtime.http_upgrade import Connection, UpgradeError, upgrade

HEAD_SECONDS = 30.0


def _address(endpoint: str) -> str | tuple[str, int]:
    if endpoint.startswith("unix://"):
        return endpoint.removeprefix("unix://")
    parts = urlsplit(endpoint)
    return parts.hostname or "127.0.0.1", parts.port or 2375


async def open_stream(engine: DockerEngine, path: str, body: dict[str, Any] | None = None) -> Connection:
    """Request the upgrade and return the connection. Raises as `DockerEngine.request` does."""
    url = urlsplit(await engine.url(path))
    target = f"{url.path}?{url.query}" if url.query else url.path
    headers = {"Host": url.netloc, "Upgrade": "tcp", "Content-Type": "application/json"}
    data = json.dumps(body).encode() if body is not None else b""  # a body that Docker does not expect becomes stdin
    try:
        async with asyncio.timeout(HEAD_SECONDS):
            return await upgrade(_address(engine.endpoint), target, headers, data)
    except TimeoutError:
        raise RuntimeDriverError(f"Docker did not respond within {HEAD_SECONDS:g} s", reason=UNAVAILABLE) from None
    except (OSError, ValueError) as error:
        if isinstance(error, UpgradeError):
            raise_for(error.status, error.text)
        raise RuntimeDriverError(f"Docker's stream cannot be opened: {error}", reason=UNAVAILABLE) from error
