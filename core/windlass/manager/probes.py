"""The manager's `/livez`, `/readyz` and `/metrics`.

They are a bare ASGI application on the other servers' HTTP protocol, so that the manager loads no web framework.
"""

import asyncio
import socket
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from functools import partial
from http import HTTPStatus
from typing import Any, NamedTuple

import uvicorn
from prometheus_client import CONTENT_TYPE_LATEST, generate_latest
from uvicorn.server import ServerState

from windlass.certificates import Reloader
from windlass.client.delegation import DelegatedAccess
from windlass.errors import ApiError
from windlass.serving.acceptor import Acceptor
from windlass.serving.http import PeerCertificateProtocol
from windlass.serving.links import Link
from windlass.serving.process_metrics import ProcessMetrics
from windlass.serving.websocket import Receive, Send

Check = Callable[[], Awaitable[str] | str]
"""Returns the reason why a check fails, or '' if it passes."""
Scope = Mapping[str, Any]
READ_METRICS = {"nonResourceAttributes": {"verb": "get", "path": "/metrics"}}


class Page(NamedTuple):
    """A response."""

    status: int
    body: bytes
    content_type: str = "text/plain; charset=utf-8"


Handler = Callable[[Scope], Awaitable[Page]]


async def _run_checks(checks: Mapping[str, Check], _scope: Scope) -> Page:
    text = ""
    status = HTTPStatus.OK
    for name, check in checks.items():
        result = check()
        reason = result if isinstance(result, str) else await result
        text += f"[-]{name} failed: {reason}\n" if reason else f"[+]{name} ok\n"
        if reason:
            status = HTTPStatus.SERVICE_UNAVAILABLE
    return Page(status, text.encode())


async def _read_metrics(access: DelegatedAccess | None, scope: Scope) -> Page:
    authorization = dict(scope["headers"]).get(b"authorization", b"").decode("latin-1")
    try:
        if access is not None:
            await access.check(authorization, READ_METRICS)
    except ApiError as error:
        return Page(error.code, f"{error.message}\n".encode())
    return Page(HTTPStatus.OK, generate_latest(ProcessMetrics()), CONTENT_TYPE_LATEST)


async def _respond(handlers: Mapping[str, Handler], scope: Scope, _receive: Receive, send: Send) -> None:
    """Serve one request, and close the connection. Its deadline could otherwise interrupt a later request."""
    if scope["type"] != "http":  # a SPDY upgrade, which the protocol then closes
        return
    if scope["path"] not in handlers:
        page = Page(HTTPStatus.NOT_FOUND, b"404: Not Found")
    elif scope["method"] not in ("GET", "HEAD"):
        page = Page(HTTPStatus.METHOD_NOT_ALLOWED, b"405: Method Not Allowed")
    else:
        page = await handlers[scope["path"]](scope)
    headers = [
        (b"content-type", page.content_type.encode()),
        (b"content-length", b"%d" % len(page.body)),
        (b"allow", b"GET,HEAD"),
        (b"connection", b"close"),
    ]
    await send({"type": "http.response.start", "status": page.status, "headers": headers})
    await send({"type": "http.response.body", "body": page.body})


@asynccontextmanager
async def serve_probes(
    listener: socket.socket,
    *,
    live: Mapping[str, Check],
    ready: Mapping[str, Check],
    tls: Reloader[ssl.SSLContext] | None = None,
    access: DelegatedAccess | None = None,
) -> AsyncIterator[int]:
    """Serve until the context ends, and yield the port. With `access`, `/metrics` requires a token."""
    handlers = {
        "/livez": partial(_run_checks, live),
        "/healthz": partial(_run_checks, live),
        "/readyz": partial(_run_checks, ready),
        "/metrics": partial(_read_metrics, access),
    }
    config = uvicorn.Config(
        partial(_respond, handlers),
        interface="asgi3",
        http=PeerCertificateProtocol,
        ws="none",
        lifespan="off",
        proxy_headers=False,
        log_config=None,
        access_log=False,
    )
    config.load()
    state = ServerState()

    def protocol_of(link: Link) -> asyncio.Protocol:
        protocol = PeerCertificateProtocol(config, state, {})
        protocol.link = link
        return protocol

    acceptor = Acceptor([listener], tls, protocol_of)
    try:
        yield int(listener.getsockname()[1])
    finally:
        acceptor.close()
        listener.close()
        for link in acceptor.links:
            link.abort()
        for task in state.tasks:
            task.cancel()
