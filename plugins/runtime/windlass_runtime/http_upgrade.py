"""Upgrades an HTTP connection to a runtime's own protocol for streams."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from http import HTTPStatus

import httptools

from windlass_runtime.lossless_socket import READ_BYTES, connect

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class UpgradeError(ConnectionError):
    """The server responded without upgrading. `text` is the start of the body."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"status {status}: {text.strip()}")
        self.status = status
        self.text = text


class _Response:
    """The `on_*` methods are httptools' callbacks."""

    def __init__(self) -> None:
        self.body = b""
        self.is_complete = False

    def on_body(self, body: bytes) -> None:
        self.body += body

    def on_message_complete(self) -> None:
        self.is_complete = True


async def upgrade(
    address: str | tuple[str, int], target: str, headers: Mapping[str, str], body: bytes = b""
) -> Connection:
    """Connect, POST a request with an `Upgrade` header, and return the connection once the server has switched.

    Raises UpgradeError or another OSError. The caller sets the timeout.
    """
    fields = {**headers, "Connection": "Upgrade", "Content-Length": str(len(body))}
    lines = [f"POST {target} HTTP/1.1", *(f"{name}: {value}" for name, value in fields.items()), "\r\n"]
    reader, writer = await connect(address)
    try:
        writer.write("\r\n".join(lines).encode() + body)
        await _read_response(reader)
    except (EOFError, asyncio.LimitOverrunError, httptools.HttpParserError) as error:
        writer.transport.abort()
        raise ConnectionError("the connection was closed, or the response is not HTTP") from error
    except BaseException:
        writer.transport.abort()
        raise
    return reader, writer


async def _read_response(reader: asyncio.StreamReader) -> None:
    response = _Response()
    parser = httptools.HttpResponseParser(response)
    with suppress(httptools.HttpParserUpgrade):
        parser.feed_data(await reader.readuntil(b"\r\n\r\n"))  # what follows belongs to the new protocol
    status = parser.get_status_code()
    if status == HTTPStatus.SWITCHING_PROTOCOLS:
        return
    while not response.is_complete and len(response.body) < READ_BYTES:
        data = await reader.read(READ_BYTES)
        if not data:
            break
        parser.feed_data(data)
    raise UpgradeError(status, response.body.decode(errors="replace"))
