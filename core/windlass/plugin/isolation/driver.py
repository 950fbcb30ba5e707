"""The parent's side of a driver that runs in a child process, behind the same Protocol.

    [plugins.config.my-runtime]
    isolate = true

An exit, a crash, a blocked event loop or a memory leak affects only the child. Every call has a deadline. A child that
exits or stops responding is restarted with back-off, and its initial calls (`setup`, `start`) are replayed. Until then,
calls raise the driver's usual error, which names the plugin.
"""

import asyncio
import inspect
import socket
import subprocess
import time
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import dataclass
from typing import Any

from windlass.backoff import doubled
from windlass.boundary.calls import PLUGIN_FAILURES
from windlass.errors import PluginError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.contexts import DriverContext
from windlass.plugin.isolation.contracts import KINDS, describe_mismatch, is_plain
from windlass.plugin.isolation.peer import DRIVER, LostError, Peer, RemoteError
from windlass.plugin.isolation.startup import interpreter
from windlass.plugin.isolation.wire import LENGTH_BYTES, decode, encode, reject_reference
from windlass.signatures import signature_of

CALL_SECONDS = 120.0
PING_SECONDS = 10.0
UNBOUNDED = frozenset({"pull_image", "import_images"})
"""Methods that have no deadline while the process responds to pings."""
MAX_BACKOFF_SECONDS = 60.0
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Isolated:
    """Identifies a driver by its plugin, module, hook and registered name."""

    plugin: str
    module: str
    hook: str
    name: str


@dataclass(frozen=True, slots=True)
class Timeouts:
    """The timeouts of a start, a call and a ping, and the initial back-off between restarts."""

    start_seconds: float = 10.0
    call_seconds: float = CALL_SECONDS
    ping_seconds: float = PING_SECONDS
    backoff_seconds: float = 1.0


class IsolatedDriver:
    """A proxy with the methods and attributes that the driver's Protocols declare.

    `on_failure` gets each error's reason.
    """

    def __init__(
        self, which: Isolated, context: DriverContext, timeouts: Timeouts, on_failure: Callable[[str], None]
    ) -> None:
        self._which = which
        self._context = context
        self._timeouts = timeouts
        self._on_failure = on_failure
        self._kind = KINDS[which.hook]
        self._process: subprocess.Popen[bytes] | None = None
        self._connection: socket.socket | None = None
        self._peer: Peer | None = None
        self._serving: asyncio.Task[None] | None = None
        self._starting = asyncio.Lock()
        self._exits = 0
        self._started = 0.0
        self._not_before = 0.0
        self._replayed: dict[str, tuple[tuple[Any, ...], dict[str, Any]]] = {}
        self._results: dict[str, tuple[bool, Any]] = {}
        self.is_built = self._start()

    # -- the process

    def _start(self) -> bool:
        """Start a process and read its description of the driver. Return False if the plugin builds no driver."""
        parent, child = socket.socketpair()
        command = [*interpreter(), "-m", "windlass.plugin.isolation.child", str(child.fileno())]
        self._started = time.monotonic()
        self._process = subprocess.Popen(command, pass_fds=[child.fileno()])  # noqa: S603 - our own interpreter
        child.close()
        parent.settimeout(self._timeouts.start_seconds)
        which = self._which
        try:
            parent.sendall(encode((which.module, which.hook, which.name, self._context), reject_reference))
            outcome, description = decode(
                _read_exactly(parent, int.from_bytes(_read_exactly(parent, LENGTH_BYTES), "big")), lambda *_: None
            )
        except (OSError, TypeError) as error:
            self._kill()
            parent.close()
            raise PluginError(f"plugin {which.plugin}: the process of {which.name} did not start: {error}") from error
        if outcome != "built":
            parent.close()
            self._kill()
        if outcome == "failed":
            raise PluginError(f"plugin {which.plugin}: {which.name} cannot be built: {description}")
        if outcome == "built":
            self._connection = parent
            self._mirror(description)
        return bool(outcome == "built")

    def _mirror(self, description: Mapping[str, Any]) -> None:
        """Mirror the driver's methods and attributes."""
        self._results = description["results"]
        declared = self._kind.methods()
        vars(self).update(
            description["attributes"], **{name: self._method(name, declared[name]) for name in description["methods"]}
        )

    async def end(self) -> None:
        """Kill the process and wait for it. Its containers and other resources are not affected."""
        self._kill()
        if self._serving is not None:
            await self._serving
        elif self._connection is not None:
            self._connection.close()

    def _kill(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    async def _connected(self) -> Peer:
        """Return the connection, after a restart if necessary. Raises the driver's error during the back-off."""
        async with self._starting:
            if self._serving is not None and self._has_exited():
                await self._serving  # it returns when the connection closes
                self._record_exit()
            if self._peer is None:
                if self._connection is None:
                    await self._restart()
                reader, writer = await asyncio.open_unix_connection(sock=self._connection)
                self._peer = Peer(reader, writer, on_facts=self._mirror)
                self._serving = asyncio.get_running_loop().create_task(self._peer.serve())
                await self._replay(self._peer)
            return self._peer

    async def _replay(self, peer: Peer) -> None:
        """Replay the initial calls in a restarted process."""
        try:
            async with asyncio.timeout(self._timeouts.call_seconds):
                for name, (args, kwargs) in self._replayed.items():
                    await peer.call(DRIVER, name, args, kwargs)
        except (WindlassError, TimeoutError) as error:
            self._kill()
            raise self._failed(
                "process", f"the restarted process could not be initialized: {error or 'timed out'}"
            ) from error

    def _has_exited(self) -> bool:
        closed = self._peer is not None and self._peer.is_closed
        return closed or self._process is None or self._process.poll() is not None

    def _record_exit(self) -> None:
        """Record that the process has exited, and compute the back-off."""
        self._kill()
        code = self._process.returncode if self._process else 0
        self._peer = self._connection = self._serving = None
        if time.monotonic() - self._started > MAX_BACKOFF_SECONDS:
            self._exits = 0
        wait = self._delay(self._exits - 1) if self._exits else 0.0
        self._exits += 1
        self._not_before = time.monotonic() + wait
        self._failed("process", f"its process exited with code {code}; restarting in {wait:g} s")

    def _delay(self, doublings: int) -> float:
        return doubled(self._timeouts.backoff_seconds, times=doublings, max_seconds=MAX_BACKOFF_SECONDS)

    async def _restart(self) -> None:
        left = self._not_before - time.monotonic()
        if left > 0:
            raise self._error(f"its process has exited; restarting in {left:.1f} s")
        try:
            await asyncio.to_thread(self._start)
        except PluginError as error:
            self._exits += 1
            self._not_before = time.monotonic() + self._delay(self._exits)
            raise self._error(str(error)) from error

    # -- calls

    def _method(self, name: str, declared: Any) -> Callable[..., Any]:
        signature = signature_of(declared)

        async def call(*args: Any, **kwargs: Any) -> Any:
            arguments = signature.bind(self, *args, **kwargs).arguments
            value = await self._call(name, args, kwargs, float(arguments.get("timeout_seconds") or 0))
            mismatch = describe_mismatch(declared, value)
            if mismatch:
                raise self._failed(name, f"{name} {mismatch}")
            return value

        async def stream(*args: Any, **kwargs: Any) -> AsyncIterator[Any]:
            try:
                async for item in (await self._connected()).stream(DRIVER, name, args, kwargs):
                    yield item
            except (LostError, RemoteError) as error:
                raise self._failed(name, f"{name}: {error}") from error

        def plain() -> Any:
            is_value, result = self._results[name]
            if not is_value:
                raise self._error(result)
            return result

        if is_plain(declared):
            return plain
        return call if inspect.iscoroutinefunction(declared) else stream

    async def _call(self, name: str, args: tuple[Any, ...], kwargs: dict[str, Any], own_seconds: float) -> Any:
        peer = await self._connected()
        if name in self._kind.replayed:
            self._replayed[name] = args, kwargs
        seconds = self._timeouts.call_seconds + own_seconds
        calling = asyncio.ensure_future(peer.call(DRIVER, name, args, kwargs))
        try:
            while not (await asyncio.wait((calling,), timeout=seconds))[0]:
                if not await self._responds(peer) or name not in UNBOUNDED:
                    raise self._failed(name, f"{name} did not return within {seconds:g} s")
            return calling.result()
        except (LostError, RemoteError) as error:
            raise self._failed(name, f"{name}: {error}") from error
        finally:
            calling.cancel()

    async def _responds(self, peer: Peer) -> bool:
        """Ping the process, and kill it if it does not respond."""
        try:
            async with asyncio.timeout(self._timeouts.ping_seconds):
                await peer.ping()
        except TimeoutError:
            self._kill()
        except LostError:
            log.debug("plugin_process_ended_meanwhile", plugin=self._which.plugin)
        else:
            return True
        return False

    def _failed(self, method: str, why: str) -> WindlassError:
        """Count and log a failure, and return the error to raise."""
        PLUGIN_FAILURES.labels(self._which.plugin, method).inc()
        log.error("plugin_call_failed", plugin=self._which.plugin, hook=method, reason=why)
        self._on_failure(why)
        return self._error(why)

    def _error(self, why: str) -> WindlassError:
        return self._kind.error(f"plugin {self._which.plugin}: {why}")


def _read_exactly(connection: socket.socket, size: int) -> bytes:
    found = bytearray()
    while len(found) < size:
        part = connection.recv(size - len(found))
        if not part:
            raise ConnectionError("the process closed the connection")
        found += part
    return bytes(found)


def build_isolated(
    which: Isolated, context: DriverContext, timeouts: Timeouts, on_failure: Callable[[str], None]
) -> IsolatedDriver | None:
    """Return the driver, or None if its plugin builds none. Raises PluginError if it cannot be built."""
    driver = IsolatedDriver(which, context, timeouts, on_failure)
    return driver if driver.is_built else None
