"""A transport that sends requests through an ASGI application in this process."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Any
from urllib.parse import unquote, urlencode

from windlass.aio import yield_to_loop
from windlass.client.messages import HttpRequest, HttpResponse, HttpStream
from windlass.errors import UnavailableError

BUFFERED_CHUNKS = 64
PEER_CERTIFICATE = "windlass.peercert"
"""The key of the peer's certificate in an ASGI scope's extensions, in the format of `ssl.SSLSocket.getpeercert`."""
_QUERY_SAFE = "?/:@!$'()*,"
"""What `HttpTransport` does not quote in a query either."""
_END = b""


class InProcessTransport:
    """Calls an ASGI application directly, without a socket or a copy. For tests and single-process clusters.

    `user` and `groups` are presented as the scope's TLS client certificate. `headers`, such as Authorization, are sent
    with every request.
    """

    def __init__(
        self, app: Any, *, user: str = "", groups: Sequence[str] = (), headers: Mapping[str, str] | None = None
    ) -> None:
        self._app = app
        self._headers = dict(headers or {})
        self._extensions = {PEER_CERTIFICATE: peer_certificate(user, groups)} if user else {}

    async def request(self, request: HttpRequest) -> HttpResponse:
        """Send a request and read the whole response."""
        return HttpResponse(*await call_application(self._app, self._scope(request), request.body or b""))

    @asynccontextmanager
    async def stream(self, request: HttpRequest) -> AsyncIterator[HttpStream]:
        """Send a request and stream the response."""
        exchange = AsgiExchange(self._app, request.body or b"")
        try:
            status, headers = await exchange.start(self._scope(request))
            yield HttpStream(status, headers, exchange.chunks())
        finally:
            await exchange.close()

    def _scope(self, request: HttpRequest) -> dict[str, Any]:
        query = urlencode(request.params, safe=_QUERY_SAFE, errors="ignore")
        headers = {**self._headers, **request.headers}
        scope = asgi_scope(request.method, request.path, query, headers, request.body or b"")
        scope["extensions"] = dict(self._extensions)
        return scope

    async def close(self) -> None:
        """Do nothing: there is no connection."""


def peer_certificate(user: str, groups: Sequence[str]) -> dict[str, Any]:
    """Return what `getpeercert` returns for a client certificate of that user."""
    organizations = tuple((("organizationName", group),) for group in groups)
    return {"subject": (*organizations, (("commonName", user),))}


def asgi_scope(method: str, path: str, query: str, headers: Mapping[str, str], body: bytes) -> dict[str, Any]:
    """Return the ASGI scope of a request."""
    sent = {"host": "windlass", **{name.lower(): value for name, value in headers.items()}}
    if body:
        sent["content-length"] = str(len(body))
    return {
        "type": "http",
        "asgi": {"version": "3.0", "spec_version": "2.4"},
        "http_version": "1.1",
        "method": method,
        "scheme": "https",
        "path": unquote(path),
        "raw_path": path.encode(),
        "query_string": query.encode(),
        "root_path": "",
        "headers": [(name.encode("latin-1"), value.encode("latin-1")) for name, value in sent.items()],
        "client": ("127.0.0.1", 0),
        "server": ("127.0.0.1", 443),
    }


async def call_application(app: Any, scope: dict[str, Any], body: bytes) -> tuple[int, dict[str, str], bytes]:
    """Serve one request in the caller's own task; return status, headers and body.

    Raises UnavailableError when the application fails.
    """
    requests = [{"type": "http.request", "body": body, "more_body": False}]
    start: Mapping[str, Any] = {}
    chunks: list[bytes] = []

    async def receive() -> dict[str, Any]:
        if not requests:
            await asyncio.get_running_loop().create_future()  # a client that waits for its response sends nothing more
        return requests.pop()

    async def send(message: Mapping[str, Any]) -> None:
        nonlocal start
        if message["type"] == "http.response.start":
            start = message
        elif message.get("body"):
            chunks.append(message["body"])

    await asyncio.sleep(0)  # the application may never suspend, so let other tasks run between two requests
    try:
        await app(scope, receive, send)
    except Exception as error:
        raise UnavailableError(f"the application failed: {error!r}") from error
    if not start:
        raise UnavailableError("the application returned without sending a response")
    await yield_to_loop()
    return start["status"], _decoded(start), b"".join(chunks)


def _decoded(start: Mapping[str, Any]) -> dict[str, str]:
    """Return the headers of a response's start message, with lower-case names."""
    return {name.decode("latin-1").lower(): value.decode("latin-1") for name, value in start.get("headers", ())}


class AsgiExchange:
    """Runs the application in its own task from `start` to `close`. The task is always awaited."""

    def __init__(self, app: Any, body: bytes) -> None:
        self._app = app
        self._body: bytes | None = body
        self._started: asyncio.Future[tuple[int, dict[str, str]]] = asyncio.get_running_loop().create_future()
        self._chunks: asyncio.Queue[bytes | BaseException] = asyncio.Queue(BUFFERED_CHUNKS)
        self._disconnected = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    async def start(self, scope: dict[str, Any]) -> tuple[int, dict[str, str]]:
        """Start the application, and return the status and headers once it has sent them."""
        self._task = asyncio.get_running_loop().create_task(self._run(scope))
        return await self._started

    async def chunks(self) -> AsyncIterator[bytes]:
        """Yield the body as it is sent. Raises what the application raised."""
        while True:
            chunk = await self._chunks.get()
            if isinstance(chunk, BaseException):
                raise UnavailableError(f"the application failed while sending its response: {chunk!r}") from chunk
            if chunk == _END:
                return
            yield chunk

    async def close(self) -> None:
        """Notify the application that the client has disconnected, and wait until it returns."""
        self._disconnected.set()
        if self._task is None:
            return
        self._task.cancel()
        await asyncio.wait({self._task})
        self._task = None  # the traceback of its cancellation refers to this object, which would be a cycle

    async def _run(self, scope: dict[str, Any]) -> None:
        try:
            await self._app(scope, self._receive, self._send)
        except Exception as error:  # noqa: BLE001 - raised to the reader of the response
            self._fail(error)
            return
        if not self._started.done():
            self._fail(RuntimeError("the application returned without sending a response"))

    def _fail(self, error: BaseException) -> None:
        if not self._started.done():
            self._started.set_exception(UnavailableError(f"the application failed: {error!r}"))
            return
        if self._chunks.full():
            self._chunks.get_nowait()
        self._chunks.put_nowait(error)

    async def _receive(self) -> dict[str, Any]:
        if self._body is not None:
            body = self._body
            self._body = None
            return {"type": "http.request", "body": body, "more_body": False}
        await self._disconnected.wait()
        return {"type": "http.disconnect"}

    async def _send(self, message: Mapping[str, Any]) -> None:
        if message["type"] == "http.response.start":
            self._started.set_result((message["status"], _decoded(message)))
            return
        if message.get("body"):
            await self._chunks.put(bytes(message["body"]))
        if not message.get("more_body"):
            await self._chunks.put(_END)
