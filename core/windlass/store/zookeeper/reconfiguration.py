"""The calls with which the cluster manager inspects and reconfigures an ensemble that it runs. They block."""

import re
import socket
import ssl
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

from windlass.store.zookeeper.admin import session
from windlass.store.zookeeper.settings import ZooKeeperSettings

CONFIG = "/zookeeper/config"
ROSTER = "/windlass-ensemble/roster"
LOCK = "/windlass-ensemble/lock"
LOCK_SECONDS = 20.0
CONNECT_SECONDS = 3.0
"""The kernel accepts a connection, however busy the JVM is. So a machine that is down is noticed early."""


class Administrator:
    """A session of ZooKeeper's superuser. Changes are conditional on a version that was read before."""

    def __init__(self, client: KazooClient) -> None:
        self._client = client

    def lock(self) -> None:
        """Wait until no other session has the ensemble's lock, and hold it until this session ends."""
        self._client.Lock(LOCK).acquire(timeout=LOCK_SECONDS)

    def read_config(self) -> str:
        """Return the dynamic configuration that the leader has committed."""
        self._client.sync(CONFIG)
        return str(self._client.get(CONFIG)[0].decode())

    def reconfigure(self, servers: Sequence[str], version: int) -> None:
        """Replace the configuration with these `server.N=...` lines."""
        # Only this form accepts servers without a plaintext client port. The incremental one does not.
        self._client.reconfig(None, None, ",".join(servers), version)

    def read_roster(self) -> tuple[bytes, int]:
        """Return the cluster manager's list of members and its version. It is empty if there is none."""
        try:
            data, stat = self._client.get(ROSTER)
        except NoNodeError:
            return b"", -1
        return data, stat.version

    def write_roster(self, data: bytes, version: int = -1) -> None:
        """Replace that list."""
        self._client.ensure_path(ROSTER)
        self._client.set(ROSTER, data, version)


@contextmanager
def administer(servers: Sequence[str], settings: ZooKeeperSettings) -> Iterator[Administrator]:
    """Open a session with one of the servers. Raises StoreUnavailableError, also for a call in the block that fails."""
    with session(",".join(servers), "", settings) as client:
        yield Administrator(client)


def query_mode(host: str, port: int, context: ssl.SSLContext, timeout_seconds: float) -> str:
    """Return `leader`, `follower` or `observer`, or '' if the server runs without a quorum. Raises OSError.

    It needs no session, unlike kazoo's `command`, so it also works while there is no quorum.
    """
    with (
        socket.create_connection((host, port), CONNECT_SECONDS) as plain,
        context.wrap_socket(plain, server_hostname=host, do_handshake_on_connect=False) as connection,
        connection.makefile("rb") as response,
    ):
        connection.settimeout(timeout_seconds)
        connection.do_handshake()
        connection.sendall(b"srvr")
        found = re.search(rb"^Mode: (\w+)", response.read(), re.MULTILINE)
    return found[1].decode() if found else ""
