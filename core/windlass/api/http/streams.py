"""Sends a handler's result through Falcon.

This includes the two that Falcon cannot serve itself: streams and WebSockets.
"""

from collections.abc import AsyncIterator, Callable
from functools import partial
from typing import Any

import falcon.asgi

from windlass.aio import first
from windlass.aio.turns import paced
from windlass.api.http.connection import Connection
from windlass.api.http.request import HANDSHAKE, ApiRequest
from windlass.api.http.response import ApiResponse, LongBody, Response, SendChunk, Stream, Upgraded
from windlass.errors import BadRequestError
from windlass.logs import get_logger
from windlass.serving.links import StreamAbortedError
from windlass.serving.slow_readers import allow_pauses
from windlass.serving.websocket import GOING_AWAY, INTERNAL_ERROR, SPDY, PeerGoneError, Receive, Send, WebSocketPeer

LOG_PROTOCOLS = ("binary.k8s.io", "")
NO_WEBSOCKET = "this path is not served over a WebSocket: send a plain HTTP request"
NO_SPDY = "SPDY is served only for exec, attach and port-forward: send a plain HTTP request or use a WebSocket"
log = get_logger(__name__)


def respond(req: ApiRequest, resp: falcon.asgi.Response, result: Response) -> None:
    """Set Falcon's response from a handler's result. Raises 400 if a WebSocket was requested and there is none."""
    if not isinstance(result, ApiResponse):
        req.connection.on_close = result.close
    if req.is_websocket and result.status < 300:
        req.connection.session = partial(_run_session, _upgraded(req, result), req.context.audit_id, req.path)
        resp.status = 101
        return
    assert not isinstance(result, Upgraded)
    resp.status = result.status
    resp.content_type = result.content_type
    for name, value in result.headers:
        resp.append_header(name, value)
    if isinstance(result, ApiResponse):
        if result.rest is None:
            resp.data = result.body
        else:
            resp.stream = LongBody(result.body, result.rest)
    elif req.method == "HEAD":
        resp.data = b""
    else:
        is_watch = req.context.verb == "watch"
        if not is_watch:
            allow_pauses(req.scope)
        resp.stream = _push(result, req.connection, is_resumable=is_watch)


async def _push(stream: Stream, connection: Connection, *, is_resumable: bool) -> AsyncIterator[bytes]:
    """Yield once, so that Falcon sends the headers. Then write directly until the stream ends or the client leaves."""

    async def send(chunk: bytes) -> None:
        await connection.send({"type": "http.response.body", "body": chunk, "more_body": True})

    yield b""
    try:
        await first(paced(stream.run, send), connection.disconnected())
    except StreamAbortedError:
        raise  # an exception is the only way in ASGI to abort a connection
    except Exception as error:
        log.warning("stream_failed", exc_info=error)
        if not is_resumable:  # a regular end would pass for the whole content
            raise StreamAbortedError(repr(error)) from error


class Handshake:
    """Presents a WebSocket or SPDY handshake to Falcon as an HTTP request.

    It turns the response into accept or reject.
    """

    def __init__(self, scope: dict[str, Any], receive: Receive, send: Send) -> None:
        self.peer = WebSocketPeer(scope, receive, send)
        method = (scope.get("extensions") or {}).get(SPDY, "GET")
        self.scope = {**scope, "type": "http", "method": method, HANDSHAKE: True}
        self.connection = Connection(_no_body, self.send, 0)
        self._start: dict[str, Any] = {}
        self._body = b""

    async def send(self, message: dict[str, Any]) -> None:
        """Take one ASGI message of the HTTP response. The last one runs the whole WebSocket session."""
        self._start = self._start or message
        self._body += message.get("body", b"")
        if message is self._start or message.get("more_body"):
            return
        if self._start["status"] == 101:
            await self.connection.session(self.peer)
            return
        headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in self._start["headers"]]
        await self.peer.reject(
            self._start["status"], [header for header in headers if header[0] != "content-length"], self._body
        )


async def _no_body() -> dict[str, Any]:
    return {"type": "http.request"}


def _upgraded(req: ApiRequest, result: Response) -> Upgraded:
    """Return the WebSocket for a result.

    As in Kubernetes, logs are binary messages, and each watch event is a text message.
    """
    if isinstance(result, Upgraded):
        return result
    if req.is_spdy:
        raise BadRequestError(NO_SPDY)
    offered = WebSocketPeer.offers(req.scope) or ("",)
    if isinstance(result, Stream) and req.context.verb == "watch":
        return _as_websocket(result, offered[0], _line_sender)
    if isinstance(result, ApiResponse) or req.parsed_path.subresource != "log":
        raise BadRequestError(NO_WEBSOCKET)
    protocol = next((known for known in LOG_PROTOCOLS if known in offered), None)
    if protocol is None:
        raise BadRequestError(f"none of the subprotocols {list(offered)} is supported: use {LOG_PROTOCOLS[0]}")
    return _as_websocket(result, protocol, lambda peer: peer.send)


def _as_websocket(stream: Stream, protocol: str, sender: Callable[[WebSocketPeer], SendChunk]) -> Upgraded:
    async def run(peer: WebSocketPeer) -> None:
        await first(paced(stream.run, sender(peer)), paced(_discard_messages, peer), peer.lost())
        await peer.close()

    return Upgraded(run, protocol)


def _line_sender(peer: WebSocketPeer) -> SendChunk:
    async def send(chunk: bytes) -> None:
        for line in chunk.splitlines(keepends=True):
            await peer.send(line.decode())

    return send


async def _discard_messages(peer: WebSocketPeer) -> None:
    while await peer.receive() is not None:
        continue


async def _run_session(upgraded: Upgraded, audit_id: str, path: str, peer: WebSocketPeer) -> None:
    try:
        await peer.accept(upgraded.protocol)
        await upgraded.run(peer)
    except* PeerGoneError:
        log.debug("websocket_client_disconnected", path=path)
    except* TimeoutError:
        log.warning("websocket_client_too_slow", audit_id=audit_id, path=path)
        await peer.close(GOING_AWAY, "the client does not read")
    except* Exception:
        log.exception("websocket_failed", audit_id=audit_id, path=path)
        await peer.close(INTERNAL_ERROR, "internal error")
