"""SOCKS5 proxies, such as `ssh -D`, for aiohttp. aiohttp itself supports only HTTP proxies."""

import socket
import ssl
from collections.abc import Callable
from typing import Any
from urllib.parse import unquote, urlsplit

import aiohttp

DEFAULT_PORT = 1080


class TunnelError(aiohttp.ClientConnectionError):
    """A SOCKS proxy did not open a tunnel. The message has no password."""


def is_socks(proxy_url: str) -> bool:
    """Return whether a proxy's URL has one of the two SOCKS schemes that Go supports."""
    return proxy_url.lower().startswith(("socks5://", "socks5h://"))


class SocksConnector(aiohttp.TCPConnector):
    """Opens a tunnel to each URL for which `proxy_for` returns a SOCKS proxy, and passes its socket to `on_tunnel`.

    As in Go, the proxy resolves the servers' names. Failures raise TunnelError, or the same errors as an HTTP proxy's.
    """

    def __init__(
        self,
        proxy_for: Callable[[str], str | None],
        on_tunnel: Callable[[socket.socket], object] = lambda _: None,
        **options: Any,
    ) -> None:
        super().__init__(**options)
        self._proxy_for = proxy_for
        self._on_tunnel = on_tunnel

    async def _create_connection(
        self,
        req: aiohttp.ClientRequest,
        traces: Any,
        timeout: aiohttp.ClientTimeout,  # noqa: ASYNC109 - aiohttp's name
    ) -> Any:
        proxy_url = self._proxy_for(str(req.url)) or ""
        if not is_socks(proxy_url):
            return await super()._create_connection(req, traces, timeout)
        tunnel = await _open_tunnel(proxy_url, req, timeout.connect or timeout.sock_connect)
        self._on_tunnel(tunnel)
        tls = self._get_ssl_context(req)
        name = (req.server_hostname or req.url.raw_host) if tls else None
        try:
            _, protocol = await self._loop.create_connection(self._factory, sock=tunnel, ssl=tls, server_hostname=name)
        except ssl.SSLCertVerificationError as error:
            raise aiohttp.ClientConnectorCertificateError(req.connection_key, error) from error
        except ssl.SSLError as error:
            raise aiohttp.ClientConnectorSSLError(req.connection_key, error) from error
        except OSError as error:
            raise aiohttp.ClientConnectorError(req.connection_key, error) from error
        return protocol


async def _open_tunnel(proxy_url: str, request: aiohttp.ClientRequest, timeout_seconds: float | None) -> socket.socket:
    from python_socks import ProxyError, ProxyType  # noqa: PLC0415 - few users have such a proxy
    from python_socks.async_.asyncio import Proxy  # noqa: PLC0415

    try:
        url = urlsplit(proxy_url)
        address = request.connection_key._replace(host=url.hostname or "", port=url.port or DEFAULT_PORT)
        login = (unquote(url.username or ""), unquote(url.password or ""))
        proxy = Proxy(ProxyType.SOCKS5, address.host, address.port or 0, *login, rdns=True)
        return await proxy.connect(request.url.raw_host or "", request.url.port or 0, timeout_seconds)
    except ProxyError as error:
        raise TunnelError(str(error)) from error
    except TimeoutError as error:
        raise aiohttp.ConnectionTimeoutError from error
    except OSError as error:
        raise aiohttp.ClientProxyConnectionError(address, error) from error
    except ValueError as error:  # its text can contain a part of the password
        raise TunnelError("the proxy's URL or the server's name is invalid") from error
