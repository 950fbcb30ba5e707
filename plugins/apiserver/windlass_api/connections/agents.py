"""Mutual-TLS connections from the API server to host agents.

The agent's address comes from the Node and must be a literal IP. The agent needs a certificate from the cluster CA for
that address, and redirects are not followed. A Node object therefore cannot direct the API server to another host.
"""

import asyncio
import errno
import ipaddress
import os
import ssl
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, unquote

import orjson

from windlass.aio.fairness import preload
from windlass.api.config import ApiConfig
from windlass.errors import (
    ApiError,
    BadRequestError,
    ConflictError,
    InternalServerError,
    NotFoundError,
    TooManyRequestsError,
    UnavailableError,
)
from windlass.tls import client_context

if TYPE_CHECKING:  # aiohttp is imported where it is used: many servers never need it
    import aiohttp

DEFAULT_PORT = 10250
CONNECT_TIMEOUT_SECONDS = 10.0
PRECONNECT_SECONDS = 1.0
CLIENT_EXIT_SECONDS = 0.02
"""A handshake takes about 8 ms of CPU time in the two servers, which would delay a client that is exiting on the same
CPU. kubectl needs longer than this to start again."""
SPARE_SECONDS = 4.0
"""An agent closes an idle connection after five seconds."""
MAX_ERROR_BYTES = 4096
MAX_MESSAGE_BYTES = 16 * 1024 * 1024
ERROR_HEADER = "windlass-refusal"
"""The header in which an agent repeats the error of a rejected handshake, because aiohttp discards the body."""
ERRORS: Mapping[int, type[ApiError]] = {
    400: BadRequestError,
    404: NotFoundError,
    409: ConflictError,
    429: TooManyRequestsError,
}


def agent_url(node: Mapping[str, Any], *path: str) -> str:
    """Return the agent's URL for path segments, which are quoted. Raises 503 if the Node has no usable address."""
    status = node.get("status") or {}
    found = [item["address"] for item in status.get("addresses") or () if item.get("type") == "InternalIP"]
    name = node["metadata"]["name"]
    if not found:
        raise UnavailableError(f"node {name} has no InternalIP address")
    try:
        address = ipaddress.ip_address(found[0])
    except ValueError:
        raise UnavailableError(f"node {name}: InternalIP {found[0]!r} is not an IP address") from None
    if address.is_link_local or address.is_multicast or address.is_unspecified:
        raise UnavailableError(f"node {name}: InternalIP {address} cannot be a node's address")
    host = f"[{address}]" if address.version == 6 else str(address)
    return "/".join((f"https://{host}:{agent_port(node)}", *(quote(part, safe="") for part in path)))


def agent_port(node: Mapping[str, Any]) -> int:
    """Return the port of a node's agent."""
    status = node.get("status") or {}
    return int(((status.get("daemonEndpoints") or {}).get("kubeletEndpoint") or {}).get("Port") or DEFAULT_PORT)


class AgentConnections:
    """Opens requests and WebSockets to agents. Each uses its own connection.

    Scripts, `kubectl cp` and CI runners run one exec after another, and the TLS handshake is a third of the time until
    a command starts. A WebSocket uses its connection up, so the next one is opened soon after it ends.
    """

    def __init__(self, config: ApiConfig) -> None:
        self._config = config
        self._tls: tuple[list[bytes], ssl.SSLContext] | None = None
        self._spare: aiohttp.ClientSession | None = None
        self._is_closed = False

    async def process_shutdown(self, _scope: object, _event: object) -> None:
        """Close the spare connection. Falcon calls this, as for middleware."""
        self._is_closed = True
        if self._spare is not None:
            await self._spare.close()

    def tls(self) -> ssl.SSLContext:
        """Return the TLS context. The files are compared on every call, so a renewed certificate is used at once."""
        config = self._config
        files = [
            Path(path).read_bytes() for path in (config.agent_ca, config.agent_certificate, config.agent_key) if path
        ]
        if self._tls is None or self._tls[0] != files:
            context = client_context(ca_file=config.agent_ca)
            if config.agent_certificate:
                context.load_cert_chain(config.agent_certificate, config.agent_key)
            self._tls = files, context
        return self._tls[1]

    @asynccontextmanager
    async def get(
        self, node: Mapping[str, Any], path: Sequence[str], params: Mapping[str, str]
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send a GET to an agent. Raises the agent's 400, 404, 429 or 500, or 503 if it is unreachable."""
        await preload("aiohttp")
        import aiohttp  # noqa: PLC0415 - see above

        url = agent_url(node, *path)
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_SECONDS)
        async with aiohttp.ClientSession(timeout=timeout, auto_decompress=False) as session:
            try:
                response = await session.get(url, params=dict(params), ssl=self.tls(), allow_redirects=False)
            except (aiohttp.ClientError, OSError, TimeoutError) as error:
                raise unreachable(node, url, error) from error
            async with response:
                if response.status != 200:
                    raise await _read_error(response)
                yield response

    @asynccontextmanager
    async def websocket(
        self, node: Mapping[str, Any], path: Sequence[str], query: str, protocols: Sequence[str]
    ) -> AsyncIterator[aiohttp.ClientWebSocketResponse]:
        """Open a WebSocket to an agent. Leaving the context aborts the connection. Raises as `get` does."""
        await preload("aiohttp")
        import aiohttp  # noqa: PLC0415 - see above
        from yarl import URL  # noqa: PLC0415 - comes with aiohttp

        url = agent_url(node, *path)
        # The spare's pool is keyed by address and TLS context, so another node or certificate gets a new connection.
        session = self._spare or _websocket_session()
        self._spare = None
        async with session:
            try:
                opened = await session.ws_connect(
                    URL(f"{url}?{query}", encoded=True),
                    protocols=protocols,
                    ssl=self.tls(),
                    autoping=True,
                    max_msg_size=MAX_MESSAGE_BYTES,
                )
            except aiohttp.WSServerHandshakeError as error:
                raise agent_error(error.status, unquote(_header(error, ERROR_HEADER))) from error
            except (aiohttp.ClientError, OSError, TimeoutError) as error:
                raise unreachable(node, url, error) from error
            yield opened
        await asyncio.sleep(CLIENT_EXIT_SECONDS)
        await self._preconnect(node)

    async def _preconnect(self, node: Mapping[str, Any]) -> None:
        """Open a spare connection for the next WebSocket. It takes at most a second, and ignores failures."""
        import aiohttp  # noqa: PLC0415 - see above

        session = _websocket_session()
        try:
            with suppress(aiohttp.ClientError, OSError):  # the next WebSocket reports it
                url = agent_url(node, "healthz")
                async with asyncio.timeout(PRECONNECT_SECONDS), session.get(url, ssl=self.tls()) as response:
                    await response.content.read(MAX_ERROR_BYTES)
        finally:
            unused, self._spare = (session, None) if self._is_closed else (self._spare, session)
            if unused is not None:
                await unused.close()


def _websocket_session() -> aiohttp.ClientSession:
    import aiohttp  # noqa: PLC0415 - see above

    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(keepalive_timeout=SPARE_SECONDS),
        timeout=aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_SECONDS),
        middlewares=(reject_redirects,),
    )


async def reject_redirects(
    request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """Treat a redirect as a failed handshake.

    `ws_connect` would follow it with our certificate, and has no option for it.
    """
    import aiohttp  # noqa: PLC0415 - see above

    response = await handler(request)
    if 300 <= response.status < 400:
        response.close()
        raise aiohttp.WSServerHandshakeError(response.request_info, (), status=response.status)
    return response


def unreachable(node: Mapping[str, Any], url: str, error: Exception) -> UnavailableError:
    """Return the error for an unreachable agent."""
    return UnavailableError(
        f"the host agent of node {node['metadata']['name']} at {url.split('/')[2]} cannot be "
        f"reached: {failure_cause(error)}; its containers may still be running, and their logs remain on the node"
    )


def failure_cause(error: Exception) -> str:
    """Return a readable cause of a connection failure. aiohttp's own messages contain Python reprs."""
    import aiohttp  # noqa: PLC0415 - see above

    if isinstance(error, TimeoutError):
        return f"no response within {CONNECT_TIMEOUT_SECONDS:g} s"
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        return f"certificate verification failed ({error.certificate_error})"
    cause = error.os_error if isinstance(error, aiohttp.ClientConnectorError) else error
    if isinstance(cause, OSError) and cause.errno is not None and cause.errno in errno.errorcode:
        return os.strerror(cause.errno)
    return str(cause) or type(cause).__name__


def agent_error(status: int, message: str) -> ApiError:
    """Map an agent's error response to an API error. A 401 or 403 is not the client's fault, so it becomes 500."""
    known = ERRORS.get(status)
    if known is not None:
        return known(message or "the container was not found on its node")
    return InternalServerError(f"the host agent returned {status}: {message or f'HTTP status {status}'}")


def _header(error: aiohttp.WSServerHandshakeError, name: str) -> str:
    return error.headers.get(name, "") if error.headers is not None else ""


async def _read_error(response: aiohttp.ClientResponse) -> ApiError:
    text = (await response.content.read(MAX_ERROR_BYTES)).decode("utf-8", "replace").strip()
    try:
        text = str(orjson.loads(text)["message"])
    except orjson.JSONDecodeError, KeyError, TypeError:
        text = text or f"HTTP status {response.status}"
    return agent_error(response.status, text)
