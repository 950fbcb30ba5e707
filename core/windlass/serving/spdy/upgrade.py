"""A connection that requests `Upgrade: SPDY/3.1`, presented to the application as an ASGI WebSocket.

The application then authenticates, authorizes, rejects and cleans up both kinds of upgrade with the same code. The
scope's subprotocols are the client's stream protocols, and its extension `SPDY` holds the HTTP method. Binary messages
are the connection's raw bytes. Those received are split anywhere. Those sent must be whole frames, because pings go
between them.
"""

import asyncio
from collections import deque
from typing import Any
from urllib.parse import unquote

from uvicorn.protocols.http.httptools_impl import STATUS_LINE, HttpToolsProtocol

from windlass.serving.links import Link
from windlass.serving.slow_readers import PAUSE_SECONDS, probe_peer
from windlass.serving.spdy import frames
from windlass.serving.websocket import DENIAL, LOST, SPDY, HangUp

VERSION_HEADER = b"x-stream-protocol-version"
DRAIN = 4001
"""The close code that lets the client disconnect first.

Closing here could reset the connection and discard unread data.
"""
PING = frames.ping(2)  # a server's pings have even IDs


class SpdyUpgrade(asyncio.Protocol):
    """Takes a connection over from HTTP after the request's headers. It reads only while the application receives."""

    def __init__(self, http: HttpToolsProtocol, link: Link | None) -> None:
        self._link = link
        self.transport = http.transport
        self._state = http.server_state
        self._app = http.app
        self._loop = http.loop
        self._logger = http.logger
        self._lost = asyncio.Event()
        self._connected = True
        self._changed = asyncio.Event()
        self._writable = asyncio.Event()
        self._writable.set()
        self._events: deque[dict[str, Any]] = deque([{"type": "websocket.connect"}])
        self._linger: asyncio.TimerHandle | None = None
        self._ping_seconds = http.config.ws_ping_interval or 0.0
        self._ping_timer: asyncio.TimerHandle | None = None
        self._hang_up = HangUp(self.transport)
        self._scope = _scope(http, self._lost)

    def start(self) -> None:
        """Become the transport's protocol and run the application."""
        self._state.connections.add(self)  # type: ignore[arg-type]  # uvicorn lists only its own classes
        self.transport.set_protocol(self)
        task = self._loop.create_task(self._run())
        self._state.tasks.add(task)
        task.add_done_callback(self._state.tasks.discard)

    def data_received(self, data: bytes) -> None:
        """Queue data for the application, or discard it once the session has ended."""
        if self._linger is None:
            self._events.append({"type": "websocket.receive", "bytes": data})
            self._changed.set()
            self.transport.pause_reading()

    def connection_lost(self, exc: Exception | None) -> None:  # noqa: ARG002 - asyncio's signature
        """Notify the application."""
        self._state.connections.discard(self)  # type: ignore[arg-type, unused-ignore]
        self._connected = False
        self._hang_up.close()
        if self._link is not None:
            self._link.forget()
        for timer in (self._linger, self._ping_timer):
            if timer is not None:
                timer.cancel()
        for event in (self._lost, self._changed, self._writable):
            event.set()

    def pause_writing(self) -> None:
        """Make senders wait."""
        self._writable.clear()
        if self._link is not None:
            self._loop.call_soon(self._link.check_memory)

    def resume_writing(self) -> None:
        """Let senders continue."""
        self._writable.set()

    def retire(self, within: float) -> None:
        """Ignore uvicorn's notice of a coming shutdown: a session cannot move to another server."""

    def shutdown(self) -> None:
        """Make the application end the session. It can still send: a client would take a bare close for success."""
        self._lost.set()
        if self._linger is not None:
            self.transport.close()

    async def _run(self) -> None:
        try:
            await self._app(self._scope, self._receive, self._send)  # type: ignore[arg-type, unused-ignore]
        except Exception:
            self._logger.exception("Exception in ASGI application")
        finally:
            if self._linger is None:
                self.transport.close()

    async def _receive(self) -> Any:
        while not self._events:
            if not self._connected:
                return {"type": "websocket.disconnect", "code": 1006}
            self._changed.clear()
            self._resume_reading()
            await self._changed.wait()
        return self._events.popleft()

    async def _send(self, event: Any) -> None:
        kind = event["type"]
        if not self._connected or self.transport.is_closing():
            raise ConnectionResetError("the client disconnected")
        if kind == "websocket.accept":
            version = [(VERSION_HEADER, event["subprotocol"].encode())] if event["subprotocol"] else []
            self._write_head(101, [(b"connection", b"Upgrade"), (b"upgrade", b"SPDY/3.1"), *version])
            self._schedule_ping()
        elif kind == f"{DENIAL}.start":
            self._write_head(event["status"], [*event["headers"], (b"connection", b"close")])
        elif kind != "websocket.close":
            self.transport.write(event.get("bytes") or event.get("body") or b"")
            # Only afterwards, so that a timeout cannot drop the frame that reports a failure.
            await self._writable.wait()
        elif event["code"] == DRAIN:
            probe_peer(self.transport)
            self._linger = self._loop.call_later(PAUSE_SECONDS, self.transport.abort)
            self._resume_reading()

    def _schedule_ping(self) -> None:
        if self._ping_seconds:
            self._ping_timer = self._loop.call_later(self._ping_seconds, self._ping)

    def _ping(self) -> None:
        """Provoke a reset from a client that has died. Its own close may be queued behind unread input."""
        if self._linger is None and not self.transport.is_closing():
            self.transport.write(PING)
            self._schedule_ping()

    def _resume_reading(self) -> None:
        if not self.transport.is_closing():
            self.transport.resume_reading()

    def _write_head(self, status: int, headers: list[tuple[bytes, bytes]]) -> None:
        lines = [b"%b: %b\r\n" % (name, b" ".join(value.splitlines())) for name, value in headers]
        self.transport.write(b"".join([STATUS_LINE[status], *lines, b"\r\n"]))


def _scope(http: HttpToolsProtocol, lost: asyncio.Event) -> dict[str, Any]:
    path, _, query = http.url.partition(b"?")
    offered = b",".join(value for name, value in http.headers if name == VERSION_HEADER).decode("latin-1")
    scope: dict[str, Any] = {**http.scope}
    return scope | {
        "type": "websocket",
        "path": unquote(path.decode("latin-1")),
        "raw_path": path,
        "query_string": query,
        "subprotocols": offered.replace(",", " ").split(),
        "extensions": {**scope["extensions"], DENIAL: {}, LOST: lost, SPDY: scope["method"]},
    }
