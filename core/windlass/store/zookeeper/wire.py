"""ZooKeeper's protocol over one TCP connection, on the event loop.

Requests and what they return are kazoo's (`kazoo.protocol.serialization`), its client is not used:
`docs/decisions/0007`.
"""

import asyncio
import struct
from collections import defaultdict, deque
from collections.abc import Callable
from typing import Any

from kazoo.exceptions import EXCEPTIONS, ConnectionLoss, NoNodeError, SystemZookeeperError
from kazoo.protocol.serialization import Auth, CloseInstance, Connect, Exists, PingInstance, Watch

from windlass.logs import get_logger
from windlass.store.zookeeper.reply import Reply, ReplyLostError

LENGTH = struct.Struct("!i")
REQUEST = struct.Struct("!iii")
"""Length of what follows, xid, type."""
REPLY = struct.Struct("!iqi")
"""xid, zxid, error."""

# ZooKeeper reserves the negative xids. The connect request has none, so 0 marks it among the pending requests.
EVENT_XID = -1
PING_XID = -2
AUTH_XID = -4
HELLO_XID = 0

MAX_XID = 2**31 - 1
MAX_BATCH_FRAMES = 16
"""A batch of this size is sent at once, so that the server works while the rest is prepared."""
log = get_logger(__name__)


class Wire(asyncio.Protocol):
    """One connection to one server, with a session that ends when it closes.

    Replies arrive in the order of the requests. When `ended` is done, all pending replies are lost, and every watcher
    has been called for the last time. `offset` is added to zxids to get revisions.
    """

    def __init__(self, offset: Callable[[], int]) -> None:
        self._loop = asyncio.get_running_loop()
        self._offset = offset
        self._transport: asyncio.WriteTransport | None = None
        self._unsent: list[bytes] = []
        self._received = bytearray()
        self._pending: deque[tuple[int, Any, asyncio.Future[Reply]]] = deque()
        self._watchers: defaultdict[str, set[Callable[[], None]]] = defaultdict(set)
        self._xid = 0
        self.zxid = 0
        self.has_received = False
        """Whether any data has arrived since this flag was last cleared."""
        self.replies = 0
        """How many requests the server has responded to. Pings and events do not count."""
        self.ended: asyncio.Future[None] = self._loop.create_future()

    async def open_session(self, session_seconds: float, credentials: str, zxid: int) -> None:
        """Open a session with a server that has reached `zxid`. Raises StoreUnavailableError."""
        hello = Connect(0, zxid, int(session_seconds * 1000), 0, bytes(16), False)
        reply = self._submit(HELLO_XID, hello)
        body = hello.serialize()
        self._write(LENGTH.pack(len(body)) + body)
        if (await reply).get().time_out <= 0:
            raise ReplyLostError("ZooKeeper rejected the session")
        if credentials:
            (await self.send(Auth(0, "digest", credentials), AUTH_XID)).get()

    def send(self, request: Any, xid: int = 0) -> asyncio.Future[Reply]:
        """Send a request. The future never fails."""
        if not xid:
            xid = self._xid = self._xid % MAX_XID + 1
        body = request.serialize()
        reply = self._submit(xid, request)
        self._write(REQUEST.pack(len(body) + 8, xid, request.type) + body)
        return reply

    def ping(self) -> None:
        """Send a ping, which also keeps the session alive."""
        self._write(REQUEST.pack(8, PING_XID, PingInstance.type))

    def close(self) -> None:
        """End the session and, when all is sent, the connection."""
        self._write(REQUEST.pack(8, self._xid % MAX_XID + 1, CloseInstance.type))
        self._flush()
        if self._transport is not None:
            self._transport.close()

    def abort(self) -> None:
        """Close the connection without waiting for pending replies."""
        if self._transport is not None:
            self._transport.abort()

    def _write(self, frame: bytes) -> None:
        """Send a frame with the others of this loop iteration: one system call, and one sync of the server's disk."""
        if not self._unsent:
            self._loop.call_soon(self._flush)
        self._unsent.append(frame)
        if len(self._unsent) >= MAX_BATCH_FRAMES:
            self._flush()

    def _flush(self) -> None:
        frames = self._unsent
        self._unsent = []
        if frames and self._transport is not None and not self._transport.is_closing():
            self._transport.write(b"".join(frames))

    def _submit(self, xid: int, request: Any) -> asyncio.Future[Reply]:
        reply: asyncio.Future[Reply] = self._loop.create_future()
        if self.ended.done():
            reply.set_result(Reply(None, self.zxid, ConnectionLoss()))
        else:
            self._pending.append((xid, request, reply))
        return reply

    def connection_made(self, transport: Any) -> None:
        """See `asyncio.Protocol`."""
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        """See `asyncio.Protocol`. Take every frame that is complete."""
        self.has_received = True
        received = self._received
        received += data
        start = 0
        size = len(received)
        while size - start >= LENGTH.size:
            end = start + LENGTH.size + int(LENGTH.unpack_from(received, start)[0])
            if end > size:
                break
            self._handle_frame(bytes(received[start + LENGTH.size : end]))
            start = end
        del received[:start]

    def connection_lost(self, _error: Exception | None) -> None:
        """See `asyncio.Protocol`."""
        self.ended.set_result(None)
        while self._pending:
            _resolve(self._pending.popleft()[2], Reply(None, self.zxid, ConnectionLoss()))
        for path in list(self._watchers):
            self._notify(path)

    def _handle_frame(self, frame: bytes) -> None:
        if self._pending and self._pending[0][0] == HELLO_XID:
            _resolve(self._pending.popleft()[2], Reply(Connect.deserialize(frame, 0)[0], 0, None))
            return
        xid, zxid, code = REPLY.unpack_from(frame)
        if xid == EVENT_XID:
            self._notify(Watch.deserialize(frame, REPLY.size)[0].path)
        elif xid != PING_XID:
            if not self._pending or self._pending[0][0] != xid:
                log.warning("zookeeper_answers_out_of_turn", xid=xid)
                self.abort()
                return
            self.zxid = max(self.zxid, zxid)
            self._on_reply(code, frame)

    def _on_reply(self, code: int, frame: bytes) -> None:
        _, request, future = self._pending.popleft()
        self.replies += 1
        value = None
        error = None
        if code == 0:
            value = None if request.type == Auth.type else request.deserialize(frame, REPLY.size)
        elif code != NoNodeError.code or request.type != Exists.type:
            error = EXCEPTIONS[code]() if code in EXCEPTIONS else SystemZookeeperError(f"error {code}")
        watcher = getattr(request, "watcher", None)
        if watcher is not None and error is None:
            self._watchers[request.path].add(watcher)
        offset = self._offset()
        reply = Reply(value, self.zxid, error)
        _resolve(future, reply.shifted(offset) if offset else reply)

    def _notify(self, path: str) -> None:
        for watcher in self._watchers.pop(path, ()):
            watcher()


def _resolve(future: asyncio.Future[Reply], reply: Reply) -> None:
    if not future.done():  # otherwise the caller has timed out or was cancelled
        future.set_result(reply)
