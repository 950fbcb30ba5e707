"""The gateway's routes and its lifetime."""

import asyncio
import socket
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial

from aiohttp import web

from windlass import ApiError, Clock, ConfigError, Resource
from windlass.client import Client, HttpTransport
from windlass.clock import SystemClock
from windlass_dashboard.gateway import guard
from windlass_dashboard.gateway.explain import Explainer
from windlass_dashboard.gateway.failures import report_errors
from windlass_dashboard.gateway.files import Site
from windlass_dashboard.gateway.findings import plugin_findings
from windlass_dashboard.gateway.logins import Logins
from windlass_dashboard.gateway.parsing import yaml_to_json
from windlass_dashboard.gateway.sockets import Sockets
from windlass_dashboard.gateway.upstream import PREFIX, Upstream

ADDRESS = "127.0.0.1"
SELF_SUBJECT_REVIEWS = Resource("authentication.k8s.io", "v1", "selfsubjectreviews", namespaced=False)
MAX_BODY_BYTES = 16 * 1024 * 1024
"""More than the API server accepts, so that its limits and its messages apply."""
SHUTDOWN_SECONDS = 0.1
"""Open tabs never finish their requests, so there is nothing to wait for."""


@dataclass(frozen=True, slots=True)
class Gateway:
    """A running gateway. `user` is the name under which the API server knows the kubeconfig's identity."""

    port: int
    user: str
    namespace: str
    logins: Logins
    site: Site

    @property
    def origin(self) -> str:
        """The URL without a path."""
        return f"http://{ADDRESS}:{self.port}"

    def login_link(self) -> str:
        """Return a new single-use link. The code is in the fragment, which a browser sends to no server."""
        return f"{self.origin}/#login={self.logins.issue_code()}"

    async def log_in(self, request: web.Request) -> web.Response:
        """Exchange the login code in the Authorization header for a session token."""
        token = self.logins.redeem(guard.token_of(request))
        if token is None:
            raise guard.LoginRequiredError("this login link was already used or has expired")
        return web.json_response({"token": token})

    async def describe_session(self, _request: web.Request) -> web.Response:
        """Respond with the user, the kubeconfig's namespace, and other plugins' pages."""
        return web.json_response({"user": self.user, "namespace": self.namespace, **self.site.pages})


@asynccontextmanager
async def serve(
    transport: HttpTransport,
    port: int = 0,
    *,
    namespace: str = "",
    explain_options: Sequence[str] = (),
    clock: Clock | None = None,
) -> AsyncIterator[Gateway]:
    """Run a gateway until the context exits, and then close the transport. Raises WindlassError."""
    clock = clock or SystemClock()
    async with AsyncExitStack() as stack:
        stack.push_async_callback(transport.close)
        upstream = Upstream(transport, clock)
        site = await Site.download(upstream.client)
        user = await _user_name(upstream.client)
        with suppress(ApiError):  # a user who may not list the API servers stays with the kubeconfig's
            await upstream.failover.discover()
        listener = stack.enter_context(_listen(port))
        gateway = Gateway(listener.getsockname()[1], user, namespace, Logins(clock), site)
        app = _application(gateway, upstream, explain_options)
        runner = web.AppRunner(app, access_log=None, handler_cancellation=True, shutdown_timeout=SHUTDOWN_SECONDS)
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        await web.SockSite(runner, listener).start()
        stack.push_async_callback(_stop_accepting, listener)
        yield gateway


async def _stop_accepting(listener: socket.socket) -> None:
    """Let accepted connections reach the server before it closes. Otherwise asyncio leaks their sockets."""
    asyncio.get_running_loop().remove_reader(listener)
    for _ in range(2):  # one iteration creates the transport, and the next connects its protocol
        await asyncio.sleep(0)


def _application(gateway: Gateway, upstream: Upstream, explain_options: Sequence[str]) -> web.Application:
    session_check = guard.require_session(gateway.logins.is_session, public={"index", "file", "login"})
    app = web.Application(
        middlewares=[report_errors, guard.check_origin, session_check], client_max_size=MAX_BODY_BYTES
    )
    app.on_response_prepare.append(guard.add_headers)
    sockets = Sockets(upstream)
    app.add_routes(
        [
            web.get("/", gateway.site.serve, name="index"),
            web.get("/static/{name:.+}", gateway.site.serve, name="file"),
            web.post("/login", gateway.log_in, name="login"),
            web.get("/session", gateway.describe_session),
            web.route("*", PREFIX + "/{path:.*}", upstream.forward),
            web.get("/streams", sockets.streams),
            web.get("/exec", sockets.exec),
            web.post("/yaml", yaml_to_json),
            web.get("/plugin-findings", partial(plugin_findings, upstream.client)),
            web.get("/explain/{namespace}/{name}", Explainer(gateway.logins, gateway.origin, explain_options).handle),
        ]
    )
    return app


def _listen(port: int) -> socket.socket:
    try:
        return socket.create_server((ADDRESS, port))
    except OSError as error:
        raise ConfigError(f"cannot listen on {ADDRESS}:{port}: {error.strerror}; choose another --port") from error


async def _user_name(client: Client) -> str:
    review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
    response = await client.create(SELF_SUBJECT_REVIEWS, review)
    return str(response["status"]["userInfo"]["username"])
