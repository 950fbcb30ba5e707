"""Blocking GET requests with the standard library, for commands that take less time than importing aiohttp."""

import http.client
import socket
import ssl
import weakref
from urllib.parse import urlencode, urlsplit

from windlass.client.access.failures import lost, unreachable
from windlass.client.access.options import AccessOptions, Headers, bearer
from windlass.client.messages import HttpRequest, HttpResponse

CONNECT_SECONDS = 10.0


class BlockingReader:
    """Reads over one connection that is kept alive. It cannot use a proxy."""

    def __init__(self, server: str, tls: ssl.SSLContext | None, token: str, options: AccessOptions) -> None:
        self._server, self._url = server, urlsplit(server)
        self._tls, self._token, self._options = tls, token, options
        self._connection = http.client.HTTPConnection(self._url.netloc.rpartition("@")[2])
        weakref.finalize(self, self._connection.close)  # `Connection.get` has no matching close

    def get(self, request: HttpRequest, timeout_seconds: float) -> HttpResponse:
        """Send a request and read the whole response. Raises the errors of `Transport.request`."""
        is_reused = self._connection.sock is not None
        credential = self._options.plugin and self._options.plugin.credential()
        if not is_reused:
            self._connect((credential and credential.tls) or self._tls, min(timeout_seconds, CONNECT_SECONDS))
        self._connection.sock.settimeout(timeout_seconds)
        identity = [*bearer(credential.token if credential else self._token), *self._options.impersonation]
        try:
            return self._exchange(request, [*identity, *request.headers.items()])
        except (OSError, http.client.HTTPException) as error:
            self.close()
            if is_reused and not isinstance(error, TimeoutError):  # the server has closed the idle connection
                return self.get(request, timeout_seconds)
            raise lost(error) from error

    def close(self) -> None:
        """Close the connection. The next request opens another."""
        self._connection.close()

    def _connect(self, tls: ssl.SSLContext | None, timeout_seconds: float) -> None:
        host = self._url.hostname
        try:
            opened = socket.create_connection((host, self._url.port or (443 if tls else 80)), timeout_seconds)
            opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            name = self._options.server_name or host
            self._connection.sock = tls.wrap_socket(opened, server_hostname=name) if tls else opened
        except (OSError, UnicodeError) as error:
            raise unreachable(self._server, error) from error

    def _exchange(self, request: HttpRequest, headers: Headers) -> HttpResponse:
        query = f"?{urlencode(request.params)}" if request.params else ""
        self._connection.putrequest("GET", f"{self._url.path}{request.path}{query}")
        for name, value in headers:
            self._connection.putheader(name, value.encode())
        self._connection.endheaders()
        response = self._connection.getresponse()
        return HttpResponse(
            response.status, {key.lower(): value for key, value in response.getheaders()}, response.read()
        )
