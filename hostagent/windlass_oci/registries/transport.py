"""Single HTTP requests to a registry, its token service or its storage. Every failure becomes a RegistryError."""

import asyncio
import os
import ssl
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from http import HTTPStatus

import aiohttp
from yarl import URL

from windlass import Clock, __version__
from windlass.apimachinery.parsing import go_json
from windlass.apimachinery.parsing.retry_after import parse_retry_after
from windlass.client.socks import SocksConnector, TunnelError, is_socks
from windlass.tls import client_context
from windlass_oci.registries.errors import (
    NoTlsError,
    RegistryError,
    RejectedError,
    TransientError,
    UnreachableError,
    quoted,
)
from windlass_oci.registries.settings import RegistrySettings

CONNECT_SECONDS = 15.0
STALL_SECONDS = 60.0
MAX_ERROR_BYTES = 16 << 10
BUFFER_BYTES = 256 << 10
TRANSIENT = frozenset({408, 429, 500, 502, 503, 504})
REDIRECTS = frozenset({301, 302, 303, 307, 308})
HEADERS = {"User-Agent": f"windlass/{__version__}", "Accept-Encoding": "identity"}


@dataclass(frozen=True, slots=True)
class Network:
    """What all of a node's requests have in common. A request fails after `stall_seconds` without data."""

    settings: RegistrySettings
    clock: Clock
    stall_seconds: float = STALL_SECONDS


class Transport:
    """A pool of connections that trust the system's CAs and those of one registry."""

    def __init__(self, network: Network, http: aiohttp.ClientSession) -> None:
        self._network = network
        self._http = http

    @classmethod
    @asynccontextmanager
    async def opened(cls, network: Network, ca_file: str) -> AsyncIterator[Transport]:
        """Open a pool. The CA file is read each time, so a new one needs no restart."""
        context = await asyncio.to_thread(_tls_context, ca_file)
        async with aiohttp.ClientSession(
            connector=SocksConnector(network.settings.proxy_for, ssl=context),
            timeout=aiohttp.ClientTimeout(connect=CONNECT_SECONDS, sock_read=network.stall_seconds),
            headers=HEADERS,
            cookie_jar=aiohttp.DummyCookieJar(),
            auto_decompress=False,  # a digest is that of the bytes as they are stored
            read_bufsize=BUFFER_BYTES,
            max_field_size=32 << 10,  # signed URLs can exceed the default of 8 KiB
        ) as http:
            yield cls(network, http)

    @asynccontextmanager
    async def request(
        self, method: str, url: URL, headers: Mapping[str, str], form: Mapping[str, str] | None = None
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send a request without following redirects. Failures while the body is read are translated too."""
        proxy = self._network.settings.proxy_for(str(url))
        if proxy and is_socks(proxy):
            proxy = None  # the connector opens the tunnel
        elif proxy and not proxy.lower().startswith(("http://", "https://")):
            raise RegistryError("the proxy's URL must start with http://, https://, socks5:// or socks5h://")
        try:
            async with self._http.request(
                method, url, headers=headers, data=form, proxy=proxy, allow_redirects=False
            ) as response:
                yield response
        except (aiohttp.ClientError, TimeoutError) as error:
            raise self._explain(error, host_of(url)) from error

    def _explain(self, error: Exception, host: str) -> RegistryError:
        """Name the cause. The text of aiohttp's own errors can contain the URL and the proxy's password."""
        match error:
            case aiohttp.ClientConnectorCertificateError(certificate_error=cause):
                why = getattr(cause, "verify_message", cause)
                return RegistryError(
                    f"the certificate of {host} is not trusted: {why}; a private CA belongs in `registries.ca_files`"
                )
            case aiohttp.ClientConnectorSSLError(os_error=cause):
                why = getattr(cause, "reason", cause)
                return NoTlsError(
                    f"the TLS handshake with {host} failed: {why}; "
                    "a registry without TLS belongs in `registries.plain_http`"
                )
            case aiohttp.ClientConnectorError(os_error=cause):
                is_proxy = isinstance(error, aiohttp.ClientProxyConnectionError) or error.host not in host
                target = f"the proxy {error.host}:{error.port}" if is_proxy else host
                return UnreachableError(f"cannot connect to {target}: {_os_message(cause)}")
            case aiohttp.ClientHttpProxyError(status=status):
                return UnreachableError(f"the proxy did not connect to {host}: {_status_line(status)}")
            case TunnelError():
                return UnreachableError(f"the proxy did not connect to {host}: {error}")
            case aiohttp.ConnectionTimeoutError():
                return UnreachableError(f"cannot connect to {host}: no response within {CONNECT_SECONDS:g} s")
            case TimeoutError():
                return TransientError(f"{host} sent no data for {self._network.stall_seconds:g} s")
            case aiohttp.ClientConnectionError() | aiohttp.ClientPayloadError():
                return TransientError(f"the connection to {host} was interrupted")
        return RegistryError(f"the request to {host} failed: {type(error).__name__}")

    async def error_of(self, response: aiohttp.ClientResponse, advice: str = "") -> RegistryError:
        """Return the error for an unsuccessful response, with the server's explanation."""
        message = f"{host_of(response.url)} responded {_status_line(response.status)}"
        if explanation := _explanation(await read_at_most(response, MAX_ERROR_BYTES)):
            message += f": {explanation}"
        if response.status in TRANSIENT:
            seconds = parse_retry_after(response.headers.get("Retry-After", ""), self._network.clock.now())
            if not seconds and _is_over_quota(response, explanation):
                return RegistryError(message)
            return TransientError(message, seconds)
        return RejectedError(f"{message} ({advice})" if advice else message)


def _is_over_quota(response: aiohttp.ClientResponse, explanation: str) -> bool:
    """Return whether a limit of pulls is used up, which lasts for hours. Any other 429 may only throttle a burst."""
    if response.status != HTTPStatus.TOO_MANY_REQUESTS:
        return False
    remaining = response.headers.get("RateLimit-Remaining", "").partition(";")[0]
    return remaining == "0" or "pull rate limit" in explanation.lower()


async def read_at_most(response: aiohttp.ClientResponse, limit: int) -> bytes:
    """Read a body, but no more than `limit` bytes of it."""
    try:
        return await response.content.readexactly(limit)
    except asyncio.IncompleteReadError as error:
        return error.partial


def parse_url(text: str, base: URL) -> URL:
    """Parse a URL that the server at `base` sent. It is not normalized, which would invalidate a signature in it."""
    with suppress(ValueError):
        url = base.join(URL(text.replace(" ", "%20"), encoded=True))
        if text.isascii() and text.isprintable() and url.scheme in ("http", "https") and url.host and url.port:
            return url.with_user(None)
    raise RegistryError(f"{host_of(base)} sent an invalid URL")


def host_of(url: URL) -> str:
    """Return a URL's `HOST` or `HOST:PORT`."""
    return url.raw_authority.rpartition("@")[2]


def _tls_context(ca_file: str) -> ssl.SSLContext:
    try:
        return client_context(ca_file=ca_file, with_system=True)
    except OSError as error:
        raise RegistryError(f"cannot load the CA file {ca_file}: {error.strerror}") from error


def _os_message(error: OSError) -> str:
    """Return the system's text for an error.

    The resolver's numbers are negative, and asyncio replaces the others' text.
    """
    return os.strerror(error.errno) if error.errno and error.errno > 0 else error.strerror or "the connection failed"


def _status_line(status: int) -> str:
    with suppress(ValueError):
        return f"{status} {HTTPStatus(status).phrase}"
    return str(status)


def _explanation(body: bytes) -> str:
    """Return the messages of a registry's error body.

    Other content is never shown, since a redirect can lead anywhere.
    """
    with suppress(ValueError, KeyError):
        found = go_json.decode(body, {"details": str, "errors": [{"code": str, "message": str}]})
        # Docker Hub's token service has `details` instead of `errors`.
        return quoted(
            found.get("details") or "; ".join(error.get("message") or error["code"] for error in found["errors"])
        )
    return ""
