"""Calls a share's blocking methods so that a server that hangs uses up neither the agent's workers nor its threads.

A copy may take hours, so a call has no time limit. It is abandoned when the server stops responding to a probe instead.
Its thread continues, and the next attempt waits for that thread.
"""

import asyncio
import threading
from collections import defaultdict
from contextlib import AbstractContextManager, nullcontext
from typing import Any
from weakref import WeakValueDictionary

from windlass import VolumeDriverError
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_storage.remote.service import Service, Staging
from windlass_storage.remote.worker.layout import ShareError

SLOW_SECONDS = 5.0
PROBE_SECONDS = 15.0
CONCURRENT_CALLS = 8
"""For each share. Every call is a process."""


def unresponsive(service: Service) -> str:
    """Return the message for a server that hangs. Pure."""
    return f"{service.share.url}: the server does not respond"


class Calls:
    """The calls of one node. The methods raise VolumeDriverError, which names the share."""

    def __init__(self) -> None:
        self._slots: defaultdict[str, asyncio.Semaphore] = defaultdict(lambda: asyncio.Semaphore(CONCURRENT_CALLS))
        self._locks: WeakValueDictionary[str, threading.Lock] = WeakValueDictionary()
        self._hung: set[Service] = set()
        """The services whose probe is overdue and still running."""
        self._probing: set[Service] = set()

    async def on_share(self, service: Service, method: str, *arguments: Any) -> Any:
        """Call a method of the share's `Layout`."""
        self.require_responsive(service)
        return await self._watched(service, None, "call", method, *arguments)

    async def try_operations(self, service: Service) -> None:
        """Try everything that a volume needs of the share."""
        self.require_responsive(service)
        await self._watched(service, None, "try_operations")

    async def on_mount(self, service: Service, method: str, staging: Staging, *arguments: Any) -> Any:
        """Call a method that changes a volume's mounts. It waits for earlier ones, even if they were abandoned."""
        lock = self._locks.setdefault(staging.path, threading.Lock())
        return await self._watched(service, lock, method, staging, *arguments)

    async def at_once(self, service: Service, method: str, *arguments: Any) -> Any:
        """Call a method without waiting for others. The caller limits the time."""
        return await in_own_thread(_call, service, None, method, *arguments)

    def require_responsive(self, service: Service) -> None:
        """Fail at once if the server is known to hang."""
        if service in self._hung and service in self._probing:
            raise VolumeDriverError(unresponsive(service), reason="Unavailable")

    async def probe(self, service: Service) -> VolumeDriverError | None:
        """Read the share's marker, and return any error. Raises only if there is no response."""
        self.require_responsive(service)
        try:
            return await asyncio.wait_for(in_own_thread(self._verify, service), PROBE_SECONDS)
        except TimeoutError:
            self._hung.add(service)
            raise VolumeDriverError(unresponsive(service), reason="Unavailable") from None

    def _verify(self, service: Service) -> VolumeDriverError | None:
        self._hung.discard(service)
        self._probing.add(service)
        try:
            _call(service, None, "call", "verify")
        except VolumeDriverError as error:
            return error
        finally:
            self._probing.discard(service)
        return None

    async def _require_available(self, service: Service) -> None:
        error = await self.probe(service)
        if error is not None and error.reason == "Unavailable":
            raise error

    async def _watched(self, service: Service, *call: Any) -> Any:
        async with self._slots[service.share.url]:
            work = asyncio.ensure_future(in_own_thread(_call, service, *call))
            # A slow call gives up its slot, so that long copies delay no mount.
            await _wait_briefly(work)
        try:
            while not work.done():
                await self._require_available(service)
                await _wait_briefly(work)
        except VolumeDriverError:
            if not work.done():
                raise
        finally:
            work.cancel()
        return work.result()


async def _wait_briefly(work: asyncio.Future[Any]) -> None:
    try:
        await asyncio.wait({work}, timeout=SLOW_SECONDS)
    except asyncio.CancelledError:
        work.cancel()
        raise


def _call(service: Service, lock: AbstractContextManager[Any] | None, method: str, *arguments: Any) -> Any:
    try:
        with lock or nullcontext():
            return getattr(service, method)(*arguments)
    except ShareError as error:
        raise VolumeDriverError(f"{service.share.url}: {error}", reason=error.reason) from error
    except OSError as error:
        raise VolumeDriverError(f"{service.share.url}: {error}", reason="Internal") from error
