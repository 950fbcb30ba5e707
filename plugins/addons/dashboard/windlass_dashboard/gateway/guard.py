"""The checks on every request, and the security headers of every response.

Every program on this machine and every web site in the browser can reach a loopback port. A session is therefore a
token that the page sends explicitly. A cookie would also be sent to the other ports of 127.0.0.1, and with forged
requests.
"""

import re
from collections.abc import Callable

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from windlass import ForbiddenError, UnauthorizedError

LOOPBACK_HOST = re.compile(r"(127\.0\.0\.1|localhost|\[::1\])(:\d{1,5})?", re.IGNORECASE)
"""Any port is accepted, because an SSH tunnel may listen on another one."""
TOKEN_PROTOCOL = "bearer."  # noqa: S105 - a prefix
"""A browser cannot set headers on a WebSocket, so it offers the token as a subprotocol."""
HEADERS = {
    # Pages replace this policy. No other response can run a script, including a proxied pod's or Service's.
    "Content-Security-Policy": "sandbox; default-src 'none'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cache-Control": "no-store",
}


class LoginRequiredError(UnauthorizedError):
    """The browser has no session. The API server's own 401 has another reason."""

    reason = "LoginRequired"


@web.middleware
async def check_origin(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Reject requests that another site caused, including one whose DNS name now resolves to 127.0.0.1."""
    host = request.headers.get("Host", "")
    if not LOOPBACK_HOST.fullmatch(host):
        raise ForbiddenError("the dashboard is served only as 127.0.0.1, localhost or [::1]; use an SSH tunnel")
    is_static = request.match_info.route.name == "file"  # the terminal's frame loads these, and its origin is `null`
    if not is_static and request.headers.get("Origin", f"http://{host}") != f"http://{host}":
        raise ForbiddenError("the dashboard does not accept requests from another origin")
    return await handler(request)


def require_session(is_session: Callable[[str], bool], public: set[str]) -> Middleware:
    """Return middleware that requires a session on every route whose name is not in `public`."""

    @web.middleware
    async def middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
        if request.match_info.route.name not in public and not is_session(token_of(request)):
            raise LoginRequiredError("you are not logged in, or your session has ended")
        return await handler(request)

    return middleware


def token_of(request: web.Request) -> str:
    """Return the request's bearer token, or ''."""
    for offer in request.headers.get("Sec-WebSocket-Protocol", "").replace(",", " ").split():
        if offer.startswith(TOKEN_PROTOCOL):
            return offer.removeprefix(TOKEN_PROTOCOL)
    return request.headers.get("Authorization", "").removeprefix("Bearer ")


async def add_headers(_request: web.Request, response: web.StreamResponse) -> None:
    """Add the security headers that the response does not set itself."""
    for name, value in HEADERS.items():
        response.headers.setdefault(name, value)
