"""A D-Bus client for systemd-logind: receives the shutdown signal, and delays the shutdown while pods terminate."""

import asyncio
import os
import signal
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

from dbus_fast import BusType, Message, MessageType
from dbus_fast.aio import MessageBus
from dbus_fast.errors import DBusError


class Target(NamedTuple):
    """The target of a D-Bus call."""

    destination: str
    path: str
    interface: str


CALL_SECONDS = 25.0
"""The default of libdbus and sd-bus."""
MANAGER = Target("org.freedesktop.login1", "/org/freedesktop/login1", "org.freedesktop.login1.Manager")
PROPERTIES = MANAGER._replace(interface="org.freedesktop.DBus.Properties")
BUS = Target("org.freedesktop.DBus", "/org/freedesktop/DBus", "org.freedesktop.DBus")
SYSTEMD = Target("org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager")
MATCH = f"type='signal',interface='{MANAGER.interface}',member='PrepareForShutdown',path='{MANAGER.path}'"


class LogindUnavailableError(Exception):
    """logind is unavailable: the machine has no systemd, or its bus is down."""


class Logind:
    """One connection to logind. `address` is the bus's, empty for the system bus."""

    def __init__(self, bus: MessageBus) -> None:
        self._bus = bus
        self._lock = -1
        self._announced: asyncio.Queue[bool] = asyncio.Queue()
        bus.add_message_handler(self._on_message)

    @classmethod
    @asynccontextmanager
    async def connect(cls, address: str = "") -> AsyncIterator[Logind]:
        """Connect and listen. Raises LogindUnavailableError."""
        try:
            async with asyncio.timeout(CALL_SECONDS):
                bus = await MessageBus(address or None, bus_type=BusType.SYSTEM, negotiate_unix_fd=True).connect()
        except (OSError, DBusError) as error:
            raise LogindUnavailableError(
                f"cannot connect to the D-Bus system bus: {str(error) or 'no response'}"
            ) from error
        try:
            logind = cls(bus)
            await logind._call(BUS, "AddMatch", [MATCH])
            yield logind
        finally:
            logind.release()
            bus.disconnect()

    async def inhibit(self) -> None:
        """Take a delay lock: a shutdown waits for its release, up to logind's own limit (InhibitDelayMaxSec)."""
        what = ["shutdown", "windlass", "Windlass needs time to terminate pods", "delay"]
        reply = await self._call(MANAGER, "Inhibit", what)
        self._lock = reply.unix_fds[0]

    async def max_delay_seconds(self) -> float:
        """Return how long logind lets a lock delay the shutdown."""
        reply = await self._call(PROPERTIES, "Get", [MANAGER.interface, "InhibitDelayMaxUSec"])
        return float(reply.body[0].value) / 1_000_000

    async def reload(self) -> None:
        """Make logind read its configuration again. It does so shortly after this returns."""
        await self._call(SYSTEMD, "KillUnit", ["systemd-logind.service", "main", int(signal.SIGHUP)])

    async def announcements(self) -> AsyncIterator[bool]:
        """Yield True when a shutdown begins, and False when it is cancelled.

        Raises LogindUnavailableError at a disconnect.
        """
        lost = asyncio.ensure_future(self._bus.wait_for_disconnect())  # type: ignore[no-untyped-call]
        try:
            while True:
                received = asyncio.ensure_future(self._announced.get())
                await asyncio.wait({received, lost}, return_when=asyncio.FIRST_COMPLETED)
                if not received.done():
                    received.cancel()
                    raise LogindUnavailableError("the connection to the D-Bus system bus was closed")
                yield received.result()
        finally:
            lost.cancel()

    def release(self) -> None:
        """Release the delay lock, so that a shutdown continues. Safe to repeat."""
        if self._lock >= 0:
            os.close(self._lock)
            self._lock = -1

    def _on_message(self, message: Message) -> None:
        if message.message_type is MessageType.SIGNAL and message.member == "PrepareForShutdown":
            self._announced.put_nowait(bool(message.body[0]))

    async def _call(self, target: Target, member: str, body: list[Any]) -> Message:
        """Call a method whose parameters are strings or 32-bit integers. Raises LogindUnavailableError."""
        signature = "".join("i" if isinstance(value, int) else "s" for value in body)
        message = Message(**target._asdict(), member=member, signature=signature, body=body)
        try:
            async with asyncio.timeout(CALL_SECONDS):
                reply = await self._bus.call(message)
        except (OSError, DBusError) as error:
            raise LogindUnavailableError(f"{member}: {str(error) or 'no response'}") from error
        if reply is None or reply.message_type is MessageType.ERROR:
            detail = reply.body[0] if reply and reply.body else "no response"
            raise LogindUnavailableError(f"{member}: {detail}")
        return reply
