"""Connections through a SOCKS5 proxy, such as `ssh -D`. aiohttp itself supports only HTTP proxies."""

import asyncio
import ssl
from typing import Any
from urllib.parse import urlsplit

import aiohttp
from python_socks import ProxyError

from windlass.client.access.socks import proxy_at
from windlass_oci.registries.errors import UnreachableError
from windlass_oci.registries.settings import RegistrySettings, is_socks


class SocksConnector(aiohttp.TCPConnector):
    """Opens a tunnel for each server that has a SOCKS proxy. A redirect may lead to one that has none."""

    def __init__(self, settings: RegistrySettings, context: ssl.SSLContext) -> None:
        super().__init__(ssl=context)
        self._settings = settings
        self._context = context

    async def _create_connection(
        self,
        req: aiohttp.ClientRequest,
        traces: Any,
        timeout: Any,  # noqa: ASYNC109 - aiohttp's name
    ) -> Any:
        proxy_url = self._settings.proxy_for(str(req.url)) or ""
        if not is_socks(proxy_url):
            return await super()._create_connection(req, traces, timeout)
        host = req.url.raw_host or ""
        try:
            tunnel = await proxy_at(proxy_url).connect(host, req.url.port or 0, timeout.connect)
        except ProxyError as error:
            raise UnreachableError(f"the proxy did not connect to {req.url.raw_authority}: {error}") from error
        except TimeoutError as error:
            raise aiohttp.ConnectionTimeoutError from error
        except (OSError, ValueError) as error:
            address = urlsplit(proxy_url).netloc.rpartition("@")[2]
            raise UnreachableError(f"cannot connect to the proxy {address}; check that it is running") from error
        tls: Any = {"ssl": self._context, "server_hostname": host} if req.is_ssl() else {}
        try:
            _, protocol = await asyncio.get_running_loop().create_connection(self._factory, sock=tunnel, **tls)
        except ssl.SSLCertVerificationError as error:
            raise aiohttp.ClientConnectorCertificateError(req.connection_key, error) from error
        except ssl.SSLError as error:
            raise aiohttp.ClientConnectorSSLError(req.connection_key, error) from error
        except OSError as error:
            raise aiohttp.ClientConnectorError(req.connection_key, error) from error
        return protocol
