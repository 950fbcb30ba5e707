"""The ASGI side of one request: its body, the client's disconnect, and what to release when it ends."""

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Protocol

from windlass.errors import BadRequestError, TooLargeError
from windlass.serving.websocket import Receive, Send


class Ticket(Protocol):
    """A request's share of the server, which a flow control plugin issues."""

    @property
    def open_in_flow(self) -> int:
        """The number of open requests of the same client, including its watches."""

    async def take_seat(self) -> None:
        """Wait until the request may continue. Raises 429."""

    def release_seat(self) -> bool:
        """Let another request run, and return whether this one had a seat."""

    def close(self) -> None:
        """Release everything. The request's own task calls this when it ends."""


class Connection:
    """Passed to Falcon in place of ASGI's `receive`. `limit` is the maximum size of a buffered body in bytes.

    Falcon awaits the first body event before it runs any middleware. This class supplies an empty one at once, so a
    request can be rejected by its headers alone, and the request timeout also covers a body that never arrives.
    """

    __slots__ = (
        "_body",
        "_events",
        "_more",
        "_receive",
        "_slots",
        "check_credentials",
        "limit",
        "on_close",
        "on_end",
        "reservation",
        "send",
        "session",
        "ticket",
    )

    def __init__(self, receive: Receive, send: Send, limit: int) -> None:
        self._receive = receive
        self.send = send
        self.limit = limit
        self.on_close: Callable[[], Awaitable[None]] | None = None
        self.on_end: Callable[[], None] | None = None
        """Called when the request ends, even if it is cancelled. The audit log sets it."""
        self.reservation: tuple[str, int] | None = None
        """The user and the size with which the body counts in `ParsedBodies`."""
        self.session: Any = None
        """Runs the WebSocket once its handshake is accepted."""
        self.ticket: Ticket | None = None
        self.check_credentials: Callable[[], None] | None = None
        """Set if the credentials can be revoked. A watch calls it before each write, and ends if it raises 401."""
        self._body = bytearray()
        self._more = True
        self._events = 0
        self._slots: set[Connection] | None = None

    async def __call__(self) -> Any:
        """Return Falcon's next event: an empty one, then the whole body, then the disconnect."""
        self._events += 1
        if self._events == 1:
            return {"type": "http.request", "body": b"", "more_body": True}
        if self._events == 2:
            return {"type": "http.request", "body": await self.body()}
        return await self._receive()

    @property
    def has_body(self) -> bool:
        """Whether the whole body has arrived, so that `body` returns it without reading from the client."""
        return not self._more and bool(self._body)

    async def body(self) -> bytes:
        """Return the whole body. It is kept, so both middleware and the responder can read it. Raises 400, 413, 429.

        The request gives up its seat meanwhile, because the client may stall.
        """
        ticket = self.ticket
        had_seat = self._more and ticket is not None and ticket.release_seat()
        while self._more and len(self._body) <= self.limit:
            self._body += await self._next_chunk()
        self.check_size(len(self._body))
        if ticket is not None and had_seat:
            await ticket.take_seat()
        return bytes(self._body)

    async def chunks(self) -> AsyncIterator[bytes]:
        """Yield the body as it arrives, without a size limit or a seat. Raises 400 if it is truncated."""
        if self.ticket is not None:
            self.ticket.release_seat()
        if self._body:
            yield bytes(self._body)
        while self._more:
            yield await self._next_chunk()

    async def _next_chunk(self) -> bytes:
        event = await self._receive()
        if event["type"] == "http.disconnect":
            raise BadRequestError("the request body is truncated: the client disconnected")
        self._more = event.get("more_body", False)
        return event.get("body", b"")  # type: ignore[no-any-return]

    def check_size(self, size: int) -> None:
        """Raise 413 if a body of this size exceeds the limit."""
        if size > self.limit:
            raise TooLargeError(f"Request entity too large: limit is {self.limit}")

    async def disconnected(self) -> None:
        """Return when the client has disconnected. Discards any unread body."""
        while (await self._receive())["type"] != "http.disconnect":
            continue

    def occupy(self, slots: set[Connection] | None) -> None:
        """Leave the current set of requests in flight, if any, and join another one unless it is None."""
        if self._slots is not None:
            self._slots.discard(self)
        self._slots = slots
        if slots is not None:
            slots.add(self)
