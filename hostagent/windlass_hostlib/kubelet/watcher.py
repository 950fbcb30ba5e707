"""Finds plugins through their sockets in `plugins_registry`, with the kubelet's registration protocol.

Only the handshake shows a socket's type, and a plugin expects one handshake with one result. So the drivers that use
a directory share one watcher, and each serves one type. Any of them can be blocked, so none owns the watcher: it runs
in the task of the first that calls `serve`, and the next one takes over when that task ends.
"""

import asyncio
import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol
from weakref import WeakValueDictionary

from windlass.aio import wait_event
from windlass.backoff import Backoff
from windlass.clock import Clock
from windlass.errors import ApiError, WindlassError
from windlass.logs import get_logger
from windlass_hostlib.kubelet.calls import UNREACHABLE, RpcError, call
from windlass_hostlib.kubelet.directory import REGISTRY, KubeletDirectory, Socket

# How often the directory is listed, and how often it is looked for while it does not exist.
SCAN_SECONDS = 0.5
IDLE_SECONDS = 5.0

HANDSHAKE_SECONDS = 10.0
FIRST_RETRY_SECONDS = 0.5
MAX_RETRY_SECONDS = 120.0
UNSERVED = ""
"""The type of the plugins that no handler serves."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Plugin:
    """What a plugin reports about itself. `endpoint` is the socket of its services."""

    socket: Socket
    name: str
    endpoint: str
    versions: Sequence[str]


class Handler(Protocol):
    """Serves the plugins of one type."""

    async def register(self, plugin: Plugin) -> None:
        """Accept a plugin. A WindlassError is reported to it, except for an ApiError. Each failure causes a retry."""
        ...

    async def on_scan(self) -> None:
        """Follow the watcher's plugins. Called after each listing of the directory."""
        ...


@dataclass(slots=True)
class _Registration:
    """What is known about one socket. It has a `plugin` from the handshake on, unless that was rejected."""

    task: asyncio.Task[None] | None = None
    type: str = UNSERVED
    plugin: Plugin | None = None
    is_complete: bool = False
    is_tried: bool = False
    problem: str = ""


class PluginWatcher:
    """The plugins in one directory. Get it from `watcher_of`."""

    def __init__(self, directory: KubeletDirectory) -> None:
        self._directory = directory
        self._handlers: dict[str, Handler] = {}
        self._sockets: dict[Socket, _Registration] = {}
        self._running = asyncio.Lock()
        self._wake = asyncio.Event()
        self._started = asyncio.Event()

    async def serve(self, plugin_type: str, handler: Handler, clock: Clock) -> None:
        """Pass the plugins of a type, such as `CSIPlugin`, to a handler until cancelled."""
        self._handlers[plugin_type] = handler
        try:
            async with self._running:
                await self._run(clock)
        finally:
            del self._handlers[plugin_type]
            self._forget([socket for socket, entry in self._sockets.items() if entry.type == plugin_type])

    def scan(self) -> None:
        """List the directory at once."""
        self._wake.set()

    @property
    def is_settled(self) -> bool:
        """Whether each socket has had its first handshake."""
        return all(entry.is_tried for entry in self._sockets.values())

    async def wait_started(self, clock: Clock) -> None:
        """Wait for the plugins that were already running when the agent started."""
        if not self._started.is_set():
            await wait_event(self._started, clock, HANDSHAKE_SECONDS)

    def plugins(self, plugin_type: str, *, with_incomplete: bool = False) -> list[Plugin]:
        """Return the registered plugins of a type, the newest first: two have the same name during an upgrade."""
        entries = (entry for entry in self._sockets.values() if entry.type == plugin_type)
        found = [entry.plugin for entry in entries if entry.plugin and (entry.is_complete or with_incomplete)]
        return sorted(found, key=lambda plugin: plugin.socket.created_ns, reverse=True)

    def problems(self, plugin_type: str) -> list[str]:
        """Return why plugins of a type were rejected."""
        return [entry.problem for entry in self._sockets.values() if entry.problem and entry.type == plugin_type]

    async def _run(self, clock: Clock) -> None:
        try:
            async with asyncio.TaskGroup() as group:
                while True:
                    self._wake.clear()
                    exists = os.path.exists(self._directory.root / REGISTRY)  # noqa: ASYNC240, PTH110 - no PermissionError
                    found = await asyncio.to_thread(self._directory.sockets) if exists else set()
                    self._forget(list(self._sockets.keys() - found))
                    for socket in found - self._sockets.keys():
                        new = self._sockets[socket] = _Registration()
                        new.task = group.create_task(self._register(socket, new, clock))
                    if self.is_settled:
                        self._started.set()
                    for handler in list(self._handlers.values()):
                        await handler.on_scan()
                    await wait_event(self._wake, clock, SCAN_SECONDS if exists else IDLE_SECONDS)
        finally:
            self._sockets.clear()
            self._started.clear()

    def _forget(self, sockets: Sequence[Socket]) -> None:
        for socket in sockets:
            lost = self._sockets.pop(socket)
            assert lost.task is not None
            lost.task.cancel()

    async def _register(self, socket: Socket, entry: _Registration, clock: Clock) -> None:
        """Repeat the handshake until it succeeds."""
        backoff = Backoff(FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS)
        while not entry.is_complete:
            try:
                await self._shake_hands(socket, entry)
            except (WindlassError, OSError) as error:
                # A socket without a listener is what a killed plugin leaves behind.
                is_stale = isinstance(error, RpcError) and error.code == UNREACHABLE
                (log.debug if is_stale else log.warning)("plugin_not_registered", socket=socket.path, error=str(error))
            entry.is_tried = True
            self.scan()
            if not entry.is_complete:
                await clock.sleep(backoff.next_seconds())

    async def _shake_hands(self, socket: Socket, entry: _Registration) -> None:
        """Register a socket's plugin and report the result to it. An outage of the API is not reported."""
        info = await _call(socket, "GetInfo")
        plugin = Plugin(socket, info.name, info.endpoint or socket.path, tuple(info.supported_versions))
        entry.type = info.type if info.type in self._handlers else UNSERVED
        entry.plugin = plugin
        try:
            await self._handler(info.type).register(plugin)
        except ApiError:
            raise
        except WindlassError as error:
            entry.plugin = None
            entry.problem = f"The plugin at {socket.path} cannot be used: {error}."
            with suppress(RpcError):  # node-driver-registrar exits without a response
                await _call(socket, "NotifyRegistrationStatus", error=str(error))
            raise
        await _call(socket, "NotifyRegistrationStatus", plugin_registered=True)
        entry.is_complete = True
        entry.problem = ""
        log.info("plugin_registered", type=info.type, name=plugin.name, endpoint=plugin.endpoint)

    def _handler(self, plugin_type: str) -> Handler:
        if plugin_type not in self._handlers:
            served = " or ".join(sorted(self._handlers))
            raise WindlassError(f"its type is {plugin_type!r}, and only {served} is supported")
        return self._handlers[plugin_type]


async def _call(socket: Socket, method: str, **fields: Any) -> Any:
    from windlass_hostlib.kubelet.messages import METHODS  # noqa: PLC0415 - a node without plugins does not load protobuf

    return await call(socket.path, METHODS, method, HANDSHAKE_SECONDS, **fields)


_WATCHERS: WeakValueDictionary[tuple[Path, Path], PluginWatcher] = WeakValueDictionary()


def watcher_of(directory: KubeletDirectory) -> PluginWatcher:
    """Return the watcher that all drivers of a node share for a directory."""
    return _WATCHERS.setdefault((directory.root, directory.state_dir), PluginWatcher(directory))
