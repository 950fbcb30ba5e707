"""The two WebSockets: `/streams` for all watches and logs of a tab, and `/exec` for one terminal.

A browser opens at most six HTTP/1.1 connections to an origin, across all tabs. A watch keeps its connection, and one
page needs more than six, so a tab sends them all through one WebSocket:

    to the gateway   {"id": 1, "target": "/api/v1/pods?watch=true", "accept": "application/json"}   start
                     {"id": 1}                                                                      cancel
    to the browser   {"id": 1, "open": true}, then binary messages (the id in four bytes, then data),
                     then {"id": 1, "error": Status or null}
"""

import asyncio
import json
from contextlib import suppress
from typing import Any

from aiohttp import ClientWebSocketResponse, WSCloseCode, WSMsgType, web

from windlass.client import HttpResponse, error_of
from windlass_dashboard.gateway.failures import status_of
from windlass_dashboard.gateway.upstream import Upstream

AnySocket = web.WebSocketResponse | ClientWebSocketResponse
PROTOCOL = "windlass"
EXEC_PROTOCOL = "v4.channel.k8s.io"
ERROR_CHANNEL = b"\x03"
HEARTBEAT_SECONDS = 60.0
"""Detects a broken SSH tunnel, which would otherwise keep the watches and the shell open."""


class Sockets:
    """The handlers of both WebSockets."""

    def __init__(self, upstream: Upstream) -> None:
        self._upstream = upstream

    async def streams(self, request: web.Request) -> web.WebSocketResponse:
        """Relay GET requests whose responses are streams, until the browser disconnects."""
        socket = await _accept(request)
        running: dict[int, asyncio.Task[None]] = {}
        async with asyncio.TaskGroup() as group:
            async for message in socket:
                command = _parse(message.data)
                if command is None:
                    await socket.close(code=WSCloseCode.UNSUPPORTED_DATA)
                    break
                number, target, accept = command
                previous = running.pop(number, None)
                if previous:
                    previous.cancel()
                if target:
                    running[number] = group.create_task(self._relay(socket, number, target, accept))
            for task in running.values():
                task.cancel()
        return socket

    async def _relay(self, socket: web.WebSocketResponse, number: int, target: str, accept: str) -> None:
        with suppress(ConnectionError):  # the browser has disconnected
            status = None
            try:
                await self._send_response(socket, number, target, accept)
            except ConnectionError:
                raise
            except Exception as error:  # noqa: BLE001 - it must not end the tab's other streams
                status = status_of(error)
            await socket.send_json({"id": number, "error": status})

    async def _send_response(self, socket: web.WebSocketResponse, number: int, target: str, accept: str) -> None:
        async with self._upstream.stream("GET", target, {"Accept": accept}) as stream:
            if stream.status != 200:
                body = b"".join([chunk async for chunk in stream.chunks])
                raise error_of(HttpResponse(stream.status, stream.headers, body))
            await socket.send_json({"id": number, "open": True})
            async for chunk in stream.chunks:
                await socket.send_bytes(number.to_bytes(4) + chunk)

    async def exec(self, request: web.Request) -> web.WebSocketResponse:
        """Connect the browser to the `exec` subresource in the parameter `target`. Errors go to the error channel."""
        socket = await _accept(request)
        with suppress(ConnectionError):
            try:
                async with self._upstream.websocket(request.query.get("target", ""), [EXEC_PROTOCOL]) as remote:
                    await _join(socket, remote)
            except ConnectionError:
                raise
            except Exception as error:  # noqa: BLE001 - `status_of` logs it
                await socket.send_bytes(ERROR_CHANNEL + json.dumps(status_of(error)).encode())
        return socket


async def _accept(request: web.Request) -> web.WebSocketResponse:
    socket = web.WebSocketResponse(protocols=[PROTOCOL], heartbeat=HEARTBEAT_SECONDS, compress=False)
    await socket.prepare(request)
    return socket


def _parse(data: Any) -> tuple[int, str, str] | None:
    """Return the id, the target and the media type of a message, or None if it is malformed."""
    try:
        command = json.loads(data)
        number = command["id"]
        target = command.get("target", "")
        accept = command.get("accept", "*/*")
        if not isinstance(number, int) or number not in range(2**32):  # it is sent back in four bytes
            return None
        if not isinstance(target, str) or not str.isprintable(accept):  # `accept` becomes a header
            return None
    except ValueError, TypeError, KeyError:
        return None
    return number, target, accept


async def _join(first: AnySocket, other: AnySocket) -> None:
    """Copy messages in both directions until either socket closes."""
    async with asyncio.TaskGroup() as group:
        copies = [group.create_task(_copy(first, other)), group.create_task(_copy(other, first))]
        await asyncio.wait(copies, return_when=asyncio.FIRST_COMPLETED)
        for copy in copies:
            copy.cancel()


async def _copy(source: AnySocket, sink: AnySocket) -> None:
    with suppress(ConnectionError):
        async for message in source:
            if message.type is WSMsgType.BINARY:
                await sink.send_bytes(message.data)
