"""A connection to any server of the ensemble, with reconnection and request timeouts."""

import asyncio
import math
import random
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from kazoo.hosts import collect_hosts
from kazoo.security import ACL, OPEN_ACL_UNSAFE, make_digest_acl

from windlass.errors import StoreUnavailableError, UnusableStoreError
from windlass.logs import get_logger
from windlass.store.encryption import Cipher
from windlass.store.managed import read_servers
from windlass.store.zookeeper.reply import DisconnectedError, Reply
from windlass.store.zookeeper.settings import ZooKeeperSettings
from windlass.store.zookeeper.tls import tls_context
from windlass.store.zookeeper.wire import Wire

SILENT_CHECKS = 4
"""After this many checks without data from the server, the client disconnects and tries another one."""
RETRY_SECONDS = (0.05, 0.1, 0.2, 0.5)
CLOSE_SECONDS = 1.0
log = get_logger(__name__)


class Connection:
    """A connection to any server of the ensemble. Requests fail at once while there is none."""

    def __init__(self, hosts: str, credentials: str, settings: ZooKeeperSettings) -> None:
        user, _, password = credentials.partition(":")
        self.acl: Sequence[ACL] = [make_digest_acl(user, password, all=True)] if user else OPEN_ACL_UNSAFE
        self.cipher = Cipher(credentials)
        self.offset = 0
        """The offset that is added to every zxid to get a revision."""
        self._servers: list[tuple[str, int]] = collect_hosts(hosts)[0]
        self._credentials = credentials
        self._settings = settings
        self._tls = tls_context(settings)
        self._wire: Wire | None = None
        self._zxid = 0
        self._online = asyncio.Event()
        self._lost_at = math.inf
        self._closed = False
        self._reconnect_task: asyncio.Task[None] | None = None
        self._failure = ""

    @property
    def connected(self) -> bool:
        """Whether a request can be sent now."""
        return self._wire is not None and not self._wire.ended.done() and not self._closed

    async def open(self) -> None:
        """Connect. Raises StoreUnavailableError if no server responds before the commit deadline."""
        self._reconnect_task = asyncio.create_task(self._stay_connected())
        try:
            async with asyncio.timeout(self._settings.commit_timeout_seconds):
                await self._online.wait()
        except TimeoutError:
            await self.close()
            raise self.unreachable() from None

    def unreachable(self) -> StoreUnavailableError:
        """Return the error that explains why there is no connection."""
        servers = ",".join(f"{host}:{port}" for host, port in self._servers)
        last = f"; last tried {self._failure}" if self._failure else ""
        return StoreUnavailableError(f"no ZooKeeper server responds at {servers}{last}")

    async def close(self) -> None:
        """End the session."""
        self._closed = True
        self._online.set()
        if self._reconnect_task is not None:
            self._reconnect_task.cancel()
            await asyncio.wait((self._reconnect_task,))
        if self._wire is not None:
            self._wire.close()
            await asyncio.wait((self._wire.ended,), timeout=CLOSE_SECONDS)
            self._wire.abort()

    async def wait_connected(self) -> None:
        """Wait until requests can be sent; raises StoreUnavailableError when closed."""
        await self._online.wait()
        if self._closed:
            raise StoreUnavailableError("the ZooKeeper store is closed")

    async def across_elections[T](self, operation: Callable[..., Awaitable[T]], *arguments: Any) -> T:
        """Run an operation again if it fails for lack of a connection, and a server responds soon enough.

        All servers drop their clients while they elect a leader, which a routine restart causes too. An outage that
        outlasts the commit timeout is no election, and from then on operations fail at once.
        """
        deadline = math.inf
        while True:
            try:
                return await operation(*arguments)
            except DisconnectedError:
                await asyncio.sleep(0)  # `_on_disconnect` may still be scheduled
                now = asyncio.get_running_loop().time()
                since = now if self.connected else self._lost_at
                deadline = min(deadline, since + self._settings.commit_timeout_seconds)
                if now >= deadline:
                    raise
            with suppress(TimeoutError):  # the next attempt reports it
                async with asyncio.timeout_at(deadline):
                    await self.wait_connected()

    def send(self, request: Any) -> asyncio.Future[Reply]:
        """Send a request. Replies arrive in the order of the requests. The future never fails."""
        if not self.connected or self._wire is None:
            raise DisconnectedError("the connection to ZooKeeper is suspended")
        return self._wire.send(request)

    async def call(self, request: Any) -> Any:
        """Send a request and return its value, with the timeout of `replies`."""
        return (await self.replies([request]))[0].get()

    async def replies(self, requests: Sequence[Any]) -> list[Reply]:
        """Send requests together and wait for all. Raises StoreUnavailableError after a read timeout without any reply.

        The server responds in order, so each reply is progress, also that to an earlier request of another task.
        """
        futures = [self.send(request) for request in requests]
        wire = self._wire
        seconds = self._settings.read_timeout_seconds
        while wire is not None and futures and not futures[-1].done():
            before = wire.replies
            finished, _ = await asyncio.wait(futures[-1:], timeout=seconds)
            if not finished and wire.replies == before:
                raise StoreUnavailableError(f"ZooKeeper did not respond within {seconds:g} s")
        return [future.result() for future in futures]

    async def _stay_connected(self) -> None:
        """Keep a connection to any server that responds, until cancelled."""
        failures = 0
        while True:
            self._reread_files()
            preferred = 1 if self._settings.servers_file else 0
            others = self._servers[preferred:]
            for host, port in (*self._servers[:preferred], *random.sample(others, len(others))):
                wire = await self._connect(host, port)
                if wire is not None:
                    await self._monitor(wire)
                    failures = 0
                    if preferred:  # the rest of this list may be months old
                        break
            await asyncio.sleep(RETRY_SECONDS[min(failures, len(RETRY_SECONDS) - 1)])
            failures += 1

    def _reread_files(self) -> None:
        """Pick up changed members and renewed certificates. If a file is unusable, the previous values stay."""
        try:
            if self._settings.servers_file:
                self._servers = collect_hosts(read_servers(Path(self._settings.servers_file)))[0]
            if self._settings.ca:  # loading the system's CAs would block the event loop
                self._tls = tls_context(self._settings)
        except (UnusableStoreError, ValueError) as error:
            self._log_failure(str(error))

    async def _connect(self, host: str, port: int) -> Wire | None:
        """Open a session with a server. Return None if the server rejects it or times out."""
        wire = Wire(lambda: self.offset)
        seconds = self._settings.session_timeout_seconds
        has_session = False
        try:
            async with asyncio.timeout(seconds / len(self._servers)):
                await asyncio.get_running_loop().create_connection(lambda: wire, host, port, ssl=self._tls)
                await wire.open_session(seconds, self._credentials, self._zxid)
                has_session = True
        except (OSError, StoreUnavailableError) as error:
            self._log_failure(f"{host}:{port}: {str(error) or type(error).__name__}")
        finally:
            if not has_session:
                wire.abort()
        return wire if has_session else None

    def _log_failure(self, failure: str) -> None:
        """Log why there is no connection, once."""
        if failure != self._failure:
            log.info("zookeeper_server_unavailable", error=failure)
        self._failure = failure

    async def _monitor(self, wire: Wire) -> None:
        """Use a connection until it closes, and close it if the server stops responding.

        It counts checks instead of time, so that a stall of this process is not blamed on the server.
        """
        self._wire = wire
        wire.ended.add_done_callback(self._on_disconnect)
        self._online.set()
        log.info("zookeeper_session", state="CONNECTED")
        silent = 0
        while silent < SILENT_CHECKS and not wire.ended.done():
            wire.has_received = False
            wire.ping()
            # The silent checks add up to two thirds of the session timeout, as in ZooKeeper's own client.
            await asyncio.wait((wire.ended,), timeout=self._settings.session_timeout_seconds / (SILENT_CHECKS + 2))
            silent = 0 if wire.has_received else silent + 1
        if not wire.ended.done():
            log.warning("zookeeper_silent")
            wire.abort()
            await wire.ended
        self._zxid = max(self._zxid, wire.zxid)

    def _on_disconnect(self, _ended: asyncio.Future[None]) -> None:
        if not self._closed:
            self._online.clear()
            self._lost_at = asyncio.get_running_loop().time()
            log.info("zookeeper_session", state="SUSPENDED")
