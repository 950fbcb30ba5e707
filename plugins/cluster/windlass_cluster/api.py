"""Requests to the API server, with the standard library: importing aiohttp would take longer than `windlass status`."""

import http.client
import ssl
import urllib.error
import urllib.request
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Any
from urllib.parse import urlsplit

import orjson

from windlass.apimachinery.types import Obj
from windlass.apis.resources import PLUGINREPORTS
from windlass.cli.local.datadir import DataDir
from windlass.serving.api_servers import MEMORY, remembered_servers
from windlass_cluster.cluster import Cluster

RESPONSE_SECONDS = 5.0
REPORTS = f"/apis/{PLUGINREPORTS.api_version}/{PLUGINREPORTS.plural}"


def admin_context(data_dir: DataDir, user: str = "admin") -> ssl.SSLContext:
    """Return a TLS context that trusts the cluster's CA and presents the administrator, or another user."""
    context = ssl.create_default_context(cafile=data_dir.pki / "ca.crt")
    context.load_cert_chain(data_dir.pki / f"{user}.crt", data_dir.pki / f"{user}.key")
    return context


def open_url(request: str | urllib.request.Request, context: ssl.SSLContext | None, timeout: float) -> Any:
    """Like `urlopen`, but ignore the shell's proxy variables, as the cluster's own processes do."""
    handlers = (urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    return urllib.request.build_opener(*handlers).open(request, timeout=timeout)


def fetch(server: str, path: str, context: ssl.SSLContext, timeout: float = RESPONSE_SECONDS) -> tuple[int, bytes]:
    """GET a path of the API server. Return (0, reason) if it does not respond."""
    try:
        with open_url(server + path, context, timeout) as response:
            return int(response.status), response.read()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read()
    except (OSError, urllib.error.URLError) as error:
        return 0, str(error).encode()


def read_nodes(cluster: Cluster, data_dir: DataDir) -> list[Obj]:
    """Return all Nodes; on a joined machine only its own."""
    with closing(ApiReader.of(cluster, data_dir)) as api:
        return api.visible("/api/v1/nodes", cluster)


class ApiReader:
    """Polls an API server over one connection, because repeated TLS handshakes would slow down a starting cluster."""

    def __init__(self, server: str, context: ssl.SSLContext, others: Sequence[str] = ()) -> None:
        """`others` are tried in turn when a server does not respond."""
        self._servers = deque(dict.fromkeys((server, *others)))
        self._context = context
        self._connection = self._connect()

    @classmethod
    def of(cls, cluster: Cluster, data_dir: DataDir) -> "ApiReader":
        """Return a reader for this machine: of its own API server, or of any that a joined node knows."""
        others = remembered_servers(data_dir.agent(cluster.node_name) / MEMORY) if cluster.joined else ()
        return cls(cluster.server, admin_context(data_dir, cluster.user), others)

    @property
    def server(self) -> str:
        """The URL of the server in use."""
        return self._servers[0]

    def _connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(
            urlsplit(self.server).netloc, timeout=RESPONSE_SECONDS, context=self._context
        )

    def fetch(self, path: str, headers: Mapping[str, str] | None = None) -> tuple[int, bytes]:
        """GET a path; (0, reason) when no server responds."""
        reason = ""
        for _ in range(len(self._servers)):
            try:
                self._connection.request("GET", path, headers=headers or {})
                response = self._connection.getresponse()
                return response.status, response.read()
            except (OSError, http.client.HTTPException) as error:
                reason = reason or str(error)
                self._connection.close()
                self._servers.rotate(-1)
                self._connection = self._connect()
        return 0, reason.encode()

    def get(self, path: str) -> Obj:
        """Return the object at a path, or {} if it cannot be read."""
        code, body = self.fetch(path)
        return dict(orjson.loads(body)) if code == 200 else {}

    def visible(self, collection: str, cluster: Cluster) -> list[Obj]:
        """Return the objects of a collection, or on a joined machine only its node's. Empty if they cannot be read."""
        if not cluster.joined:
            return list(self.get(collection).get("items", ()))
        own = self.get(f"{collection}/{cluster.node_name}")
        return [own] if own else []

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()
