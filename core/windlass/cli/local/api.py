"""Blocking requests to the local cluster. They ignore the shell's proxy variables, as the cluster's processes do.

It speaks HTTP with the same code as a kubeconfig's `LightTransport`. Only the handling of failures differs: a server
that is down is normal while a cluster starts, so `ApiConnection` tries the next one and raises no error.
"""

import ssl
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Any, BinaryIO

import orjson

from windlass.apimachinery.types import Obj
from windlass.apis.resources import PLUGINREPORTS
from windlass.cli.local.datadir import DataDir
from windlass.client.access.http1 import exchange
from windlass.client.access.waiting import Waiter, complete
from windlass.client.access.wire import Wire
from windlass.tls import client_context

RESPONSE_SECONDS = 5.0
UNKNOWN_ISSUER_CODES = (19, 20)
"""OpenSSL's results for a chain that ends in an untrusted CA, with and without that CA's certificate."""
OTHER_CA = "its certificate is from a CA that this machine does not trust"
REPORTS = f"/apis/{PLUGINREPORTS.api_version}/{PLUGINREPORTS.plural}"


def admin_context(data_dir: DataDir, user: str = "admin") -> ssl.SSLContext:
    """Return a TLS context that trusts the cluster's CA and presents the administrator, or another user."""
    context = client_context(ca_file=data_dir.pki / "ca.crt")
    context.load_cert_chain(data_dir.pki / f"{user}.crt", data_dir.pki / f"{user}.key")
    return context


def fetch(server: str, path: str, context: ssl.SSLContext | None, **options: Any) -> tuple[int, bytes]:
    """Send one request over a connection of its own. `options` and the result are those of `ApiConnection.fetch`."""
    with closing(ApiConnection(server, context)) as api:
        return api.fetch(path, **options)


def _describe(error: Exception) -> str:
    return OTHER_CA if getattr(error, "verify_code", 0) in UNKNOWN_ISSUER_CODES else str(error)


class ApiConnection:
    """Polls an API server over one connection, because repeated TLS handshakes would slow down a starting cluster."""

    def __init__(self, server: str, context: ssl.SSLContext | None, others: Sequence[str] = ()) -> None:
        """`others` are tried in turn when a server does not respond. Without a `context`, it speaks plain HTTP."""
        self._servers = deque(dict.fromkeys((server, *others)))
        self._context = context
        self._wire: Wire | None = None

    @property
    def server(self) -> str:
        """The URL of the server in use."""
        return self._servers[0]

    def fetch(
        self,
        path: str,
        headers: Mapping[str, str] | None = None,
        body: bytes | BinaryIO | None = None,
        *,
        method: str = "",
        timeout: float = RESPONSE_SECONDS,
    ) -> tuple[int, bytes]:
        """GET a path, or POST `body` to it. Return the status and the body, or (0, reason) if no server responds.

        `method` replaces those two. `timeout` limits each wait for the network, not the whole request.
        """
        method = method or ("GET" if body is None else "POST")
        reason = ""
        for _ in range(len(self._servers)):
            try:
                if self._wire is None:
                    self._wire = complete(Wire.open(self.server, self._context, None, timeout, Waiter()))
                self._wire.timeout_seconds = timeout
                response = complete(exchange(self._wire, method, path, (headers or {}).items(), body))
                content = complete(response.read())
            except (OSError, ValueError) as error:
                reason = reason or _describe(error)
                self.close()
                self._servers.rotate(-1)
            else:
                if not response.leaves_wire_usable:
                    self.close()
                return response.status, content
        return 0, reason.encode()

    def get(self, path: str) -> Obj:
        """Return the object at a path, or {} if it cannot be read."""
        code, body = self.fetch(path)
        return dict(orjson.loads(body)) if code == 200 else {}

    def close(self) -> None:
        """Close the connection."""
        if self._wire is not None:
            self._wire.close()
            self._wire = None
