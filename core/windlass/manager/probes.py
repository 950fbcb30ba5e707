"""The manager's `/livez`, `/readyz` and `/metrics`."""

import socket
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager

from aiohttp import web
from prometheus_client import CONTENT_TYPE_LATEST, generate_latest

from windlass.certificates import Reloader
from windlass.client.delegation import DelegatedAccess
from windlass.errors import ApiError
from windlass.serving.acceptor import Acceptor
from windlass.serving.process_metrics import ProcessMetrics

Check = Callable[[], Awaitable[str] | str]
"""Returns the reason why a check fails, or '' if it passes."""
Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]
READ_METRICS = {"nonResourceAttributes": {"verb": "get", "path": "/metrics"}}


def _checks_handler(checks: Mapping[str, Check]) -> Handler:
    async def handle(_request: web.Request) -> web.Response:
        lines = []
        failed = False
        for name, check in checks.items():
            result = check()
            reason = result if isinstance(result, str) else await result
            lines.append(f"[-]{name} failed: {reason}" if reason else f"[+]{name} ok")
            failed = failed or bool(reason)
        return web.Response(text="\n".join(lines) + "\n", status=503 if failed else 200)

    return handle


def _metrics_handler(access: DelegatedAccess | None) -> Handler:
    async def handle(request: web.Request) -> web.Response:
        try:
            if access is not None:
                await access.check(request.headers.get("Authorization", ""), READ_METRICS)
        except ApiError as error:
            return web.Response(text=f"{error.message}\n", status=error.code)
        return web.Response(body=generate_latest(ProcessMetrics()), headers={"Content-Type": CONTENT_TYPE_LATEST})

    return handle


@web.middleware
async def _one_request(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Close the connection after the response. Its deadline could otherwise interrupt a later request."""
    response = await handler(request)
    response.force_close()
    return response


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
    app = web.Application(middlewares=[_one_request])
    app.router.add_get("/livez", _checks_handler(live))
    app.router.add_get("/healthz", _checks_handler(live))
    app.router.add_get("/readyz", _checks_handler(ready))
    app.router.add_get("/metrics", _metrics_handler(access))
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    assert runner.server is not None
    new_protocol = runner.server
    acceptor = Acceptor([listener], tls, lambda _link: new_protocol())
    try:
        yield int(listener.getsockname()[1])
    finally:
        acceptor.close()
        listener.close()
        await runner.cleanup()
