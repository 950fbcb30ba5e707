"""The Docker SDK's client, adjusted for a process that runs for months."""

import math
import socket
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import requests
from docker import APIClient
from docker.transport.unixconn import UnixHTTPAdapter, UnixHTTPConnection, UnixHTTPConnectionPool

from windlass import Obj
from windlass_runtime.docker.engine import raise_for


class LocalClient(APIClient):
    """The SDK's client, without the settings of the user who runs the agent."""

    def __init__(self, endpoint: str, version: str, timeout_seconds: float) -> None:
        seconds = math.ceil(timeout_seconds)
        super().__init__(_with_port(endpoint), version, seconds)
        if endpoint.startswith("unix://"):
            path = Path(endpoint.removeprefix("unix://")).absolute()
            self.mount("http+docker://", _Adapter(str(path), seconds))
        self.trust_env = False  # the shell's proxy cannot reach a local daemon
        self.hooks["response"].append(_raise_for_status)

    @property
    def _general_configs(self) -> Obj:
        """Replace `~/.docker/config.json`. No call here needs a login, and a malformed one would fail them all."""
        return {"auths": {}}

    @_general_configs.setter
    def _general_configs(self, _loaded: Obj) -> None:
        pass


def _with_port(endpoint: str) -> str:
    """Add HTTP's default port, which the asynchronous calls assume. The SDK rejects an address without one."""
    parts = urlsplit(endpoint)
    if parts.scheme == "unix" or parts.port:
        return endpoint
    return parts._replace(netloc=f"{parts.netloc}:80").geturl()


def _raise_for_status(response: requests.Response, **_options: Any) -> None:
    """Raise the same errors as the asynchronous calls do."""
    if not response.ok:
        raise_for(response.status_code, response.content.decode(errors="replace"))


class _Connection(UnixHTTPConnection):
    def connect(self) -> None:
        """Record the socket first, so that urllib3 closes it. The SDK leaves it open if the daemon is down."""
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.unix_socket)


class _Pool(UnixHTTPConnectionPool):
    def _new_conn(self) -> Any:
        return _Connection(self.base_url, self.socket_path)  # urllib3 sets its timeout for each request


class _Adapter(UnixHTTPAdapter):
    def get_connection(self, url: Any, proxies: Any = None) -> UnixHTTPConnectionPool:  # noqa: ARG002
        pool = _Pool(url, self.socket_path, self.timeout, maxsize=1)
        self.pools[url] = pool  # `close` closes these
        return pool
