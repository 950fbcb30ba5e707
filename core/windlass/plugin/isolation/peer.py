"""One end of a symmetric RPC connection: it calls the other end's objects and serves its own.

Each message carries its call's ID: `call` -> `return` | `raise`; `stream` -> `item` (-> `more`) ... `end` | `raise`;
`cancel`. A stream has one item in flight at a time, so a slow reader applies backpressure.
"""

import asyncio
import weakref
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing
from itertools import count
from typing import Any

from windlass.errors import RuntimeDriverError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.volume_secrets import class_secret, using_secret
from windlass.plugin.isolation.contracts import STREAMING
from windlass.plugin.isolation.wire import LENGTH_BYTES, decode, encode

log = get_logger(__name__)
DRIVER = 0
"""The object number of the driver."""


class RemoteError(RuntimeDriverError):
    """The other process raised an exception that is not a Windlass error. The message has its type and text."""


class LostError(RuntimeDriverError):
    """The connection was lost. It is a RuntimeDriverError, because callers use a runtime's remote streams directly."""


class Remote:
    """A proxy for an object in the other process."""

    def __init__(self, peer: Peer, number: int) -> None:
        self._peer = peer
        self._number = number

    def __getattr__(self, name: str) -> Callable[..., Any]:
        """Return a method of that name."""
        if name.startswith("_"):
            raise AttributeError(name)
        return self._peer.method(self._number, name)


class Peer:
    """Exports objects by number; the driver is 0. Changes of `facts()` are sent to the other end's `on_facts`."""

    def __init__(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        driver: Any = None,
        *,
        on_facts: Callable[[Any], None] = lambda _facts: None,
        facts: Callable[[], Any] = lambda: None,
    ) -> None:
        self._reader = reader
        self._writer = writer
        self._objects: dict[int, Any] = {DRIVER: driver}
        self._numbers = count(1)
        self._calls = count(1)
        self._waiting: dict[int, asyncio.Queue[tuple[str, Any]]] = {}
        self._served: dict[int, asyncio.Task[None]] = {}
        self._credit: dict[int, asyncio.Event] = {}
        self._facts = facts
        self._on_facts = on_facts
        self._last_facts = facts()
        self._loop = asyncio.get_running_loop()

    # -- calling the other side

    def method(self, number: int, name: str) -> Callable[..., Any]:
        """Return a method of a remote object. The name '' calls the object itself."""

        async def call(*args: Any, **kwargs: Any) -> Any:
            return await self.call(number, name, args, kwargs)

        def stream(*args: Any, **kwargs: Any) -> AsyncIterator[Any]:
            return self.stream(number, name, args, kwargs)

        return stream if name in STREAMING else call

    async def call(self, number: int, name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """Call and wait. Raises what the method raised, RemoteError, LostError."""
        # Context does not cross processes by itself.
        return await self._awaited(*self._begin("call", number, name, args, kwargs, dict(class_secret())))

    async def _awaited(self, identifier: int, replies: asyncio.Queue[tuple[str, Any]]) -> Any:
        try:
            await self._writer.drain()
            kind, value = await replies.get()
        except ConnectionError as error:
            raise LostError(str(error)) from error
        except asyncio.CancelledError:
            self._send("cancel", identifier)
            raise
        finally:
            del self._waiting[identifier]
        if kind == "raise":
            raise value
        return value

    async def ping(self) -> None:
        """Wait until the other process's event loop responds. Raises LostError."""
        await self._awaited(*self._begin("ping"))

    async def stream(self, number: int, name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> AsyncIterator[Any]:
        """Yield what the method yields."""
        identifier, replies = self._begin("stream", number, name, args, kwargs)
        kind = ""
        try:
            while True:
                kind, value = await replies.get()
                if kind == "raise":
                    raise value
                if kind == "end":
                    return
                yield value
                self._send("more", identifier)
        finally:
            del self._waiting[identifier]
            if kind not in ("raise", "end"):
                self._send("cancel", identifier)

    def _begin(self, kind: str, *call: Any) -> tuple[int, asyncio.Queue[tuple[str, Any]]]:
        if self._writer.is_closing():
            raise LostError("the connection is closed")
        identifier = next(self._calls)
        replies = self._waiting[identifier] = asyncio.Queue()
        try:
            self._send(kind, identifier, call)
        except BaseException:
            del self._waiting[identifier]
            raise
        return identifier, replies

    # -- being called

    async def serve(self) -> None:
        """Handle messages until the connection closes, and then fail the pending calls."""
        try:
            while True:
                size = int.from_bytes(await self._reader.readexactly(LENGTH_BYTES), "big")
                self._dispatch(*decode(await self._reader.readexactly(size), self._import))
        except asyncio.IncompleteReadError, ConnectionError:
            return
        except Exception as error:  # the data was not a valid message
            log.exception("plugin_connection_broken", error=repr(error))
        finally:
            self._writer.close()
            for replies in self._waiting.values():
                replies.put_nowait(("raise", LostError("the other process closed the connection")))
            for task in self._served.values():
                task.cancel()

    def _dispatch(self, kind: str, identifier: int, value: Any = None) -> None:
        if kind in ("call", "stream"):
            work = self._serve_call(identifier, *value) if kind == "call" else self._serve_stream(identifier, *value)
            task = self._served[identifier] = self._loop.create_task(work)
            task.add_done_callback(lambda _task: self._served.pop(identifier, None))
        elif kind == "ping":
            self._send("return", identifier)
        elif kind == "cancel" and identifier in self._served:
            self._served[identifier].cancel()
        elif kind == "more" and identifier in self._credit:
            self._credit[identifier].set()
        elif kind == "drop":
            self._objects.pop(identifier, None)
        elif kind == "facts":
            self._on_facts(value)
        elif identifier in self._waiting:
            self._waiting[identifier].put_nowait((kind, value))

    def _method(self, number: int, name: str) -> Callable[..., Any]:
        found: Callable[..., Any] = getattr(self._objects[number], name) if name else self._objects[number]
        return found

    async def _serve_call(
        self,
        identifier: int,
        number: int,
        name: str,
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        secret: dict[str, str] | None = None,
    ) -> None:
        try:
            with using_secret(secret or {}):
                value = await self._method(number, name)(*args, **kwargs)
            self._send_facts()
            self._send("return", identifier, value)
        except BaseException as error:  # noqa: BLE001 - sent to the caller
            self._send_error(identifier, error)

    async def _serve_stream(
        self, identifier: int, number: int, name: str, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> None:
        credit = self._credit[identifier] = asyncio.Event()
        try:
            async with aclosing(self._method(number, name)(*args, **kwargs)) as items:
                async for item in items:
                    self._send("item", identifier, item)
                    await self._writer.drain()
                    await credit.wait()
                    credit.clear()
            self._send("end", identifier)
        except BaseException as error:  # noqa: BLE001 - as above
            self._send_error(identifier, error)
        finally:
            del self._credit[identifier]

    def _send_error(self, identifier: int, error: BaseException) -> None:
        is_windlass_error = isinstance(error, WindlassError) and type(error).__module__.startswith("windlass.")
        self._send("raise", identifier, error if is_windlass_error else RemoteError(f"{type(error).__name__}: {error}"))

    def _send_facts(self) -> None:
        facts = self._facts()
        if facts != self._last_facts:
            self._last_facts = facts
            self._send("facts", 0, facts)

    # -- the connection

    @property
    def is_closed(self) -> bool:
        """Whether the connection is closed."""
        return self._writer.is_closing()

    def _send(self, kind: str, identifier: int, value: Any = None) -> None:
        if not self._writer.is_closing():
            self._writer.write(encode((kind, identifier, value), self._export))

    def _export(self, obj: Any) -> int:
        number = next(self._numbers)
        self._objects[number] = obj
        return number

    def _import(self, number: int, is_function: bool) -> Any:  # noqa: FBT001 - positional in the wire format
        remote: Any = self.method(number, "") if is_function else Remote(self, number)
        weakref.finalize(remote, self._drop, number)
        return remote

    def _drop(self, number: int) -> None:
        """Notify the other end that a proxy was released. The garbage collector may call this in any thread."""
        if not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._send, "drop", number)
