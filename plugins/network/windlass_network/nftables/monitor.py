"""Notices when another program changes one of our tables, from the kernel's netlink notifications.

Notifications are read in batches, and only searched for the table's name. Those of one transaction have the same
generation number.

A notification does not identify its process reliably. But it is queued before the commit returns, so of the
transactions that touch the table during one of our commits, exactly one is ours.
"""

import asyncio
import errno
import socket
import struct
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import NamedTuple

from windlass.logs import get_logger
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.nftables.notifications import GENERATION, subscribe

TABLE_ATTRIBUTE = 1
"""The type of the attribute with the table's name, in messages about tables, chains, rules, sets and elements alike."""
DATAGRAM_BYTES = 1 << 16
BATCH_SECONDS = 0.1
log = get_logger(__name__)


class Poll(NamedTuple):
    """Another reason for a check, which has no notifications. `is_due` is called at that interval."""

    is_due: Callable[[], bool]
    seconds: float


class TableMonitor:
    """Watches one table while `watch` runs. Any thread may commit to the table, inside `own_transaction`.

    `is_tampered` is set when another program has changed the table; the owner resets it by replacing the table.
    `chains` are our chains in other programs' tables. A change that names one is reported, but is not tampering.
    """

    def __init__(self, table: str, *, chains: Sequence[str] = (), namespace: str = "") -> None:
        self._table = table
        name = table.encode() + b"\0"
        self._attribute = struct.pack("=HH", 4 + len(name), TABLE_ATTRIBUTE) + name
        self._chains = [chain.encode() + b"\0" for chain in chains]
        self._namespace = namespace
        self._lock = threading.Lock()
        self._socket: socket.socket | None = None
        self._wake: Callable[[], object] = lambda: None
        self._is_committing = False
        self._needs_check = False
        self._gaps = 0
        """How often notifications may have been missed."""
        self.is_tampered = False

    def unbroken_watch(self) -> int | None:
        """Return a number that stays the same for as long as no other program can have changed the table, or None.

        A table that was intact under this number need not be listed again. `nft list` reads all endpoints of the
        cluster.
        """
        with self._lock:
            if not self._is_committing:
                self._read(own=0)
            return None if self._socket is None or self.is_tampered else self._gaps

    async def watch(self, poll: Poll | None = None) -> AsyncIterator[None]:
        """Yield whenever the table may be damaged, or `poll` is due. End at once if the kernel has no notifications."""
        try:
            with entered(self._namespace):
                notifications = subscribe(self._table, with_iptables=bool(self._chains))
        except OSError as error:
            log.info("nftables_not_watched", error=str(error), effect="damaged rules are found by polling")
            return
        loop = asyncio.get_running_loop()
        woken = asyncio.Event()
        self._gaps += 1
        self._socket = notifications
        self._wake = lambda: loop.call_soon_threadsafe(woken.set)
        try:
            while True:
                loop.add_reader(notifications, woken.set)
                is_due = await _wait(woken, poll)
                loop.remove_reader(notifications)
                await asyncio.sleep(BATCH_SECONDS)
                woken.clear()
                if self._poll() or is_due:
                    yield
        finally:
            loop.remove_reader(notifications)
            with self._lock:
                self._socket = None
                notifications.close()

    def _poll(self) -> bool:
        with self._lock:
            if not self._is_committing:
                self._read(own=0)
            needs_check = self._needs_check
            self._needs_check = False
            return needs_check

    @contextmanager
    def own_transaction(self, *, replaces_table: bool = False) -> Iterator[None]:
        """Enclose one commit of ours, so that it does not count as tampering."""
        with self._lock:
            self._read(own=0)
            self._is_committing = True
            if replaces_table:
                self.is_tampered = False
        try:
            yield
        finally:
            with self._lock:
                self._read(own=1)
                self._is_committing = False

    def _read(self, *, own: int) -> None:
        """Read all queued notifications, which include `own` transactions of ours."""
        generations = set()
        while self._socket is not None:
            try:
                datagram = self._socket.recv(DATAGRAM_BYTES)
            except BlockingIOError:
                break
            except OSError as error:
                if error.errno != errno.ENOBUFS:
                    raise
                self._needs_check = True  # notifications were lost
                self._gaps += 1
                continue
            if self._attribute in datagram:
                generations.add(datagram[GENERATION : GENERATION + 2])
            self._needs_check |= any(chain in datagram for chain in self._chains)
        if len(generations) > own:
            self.is_tampered = self._needs_check = True
        if self._needs_check and self._socket is not None:
            self._wake()


async def _wait(woken: asyncio.Event, poll: Poll | None) -> bool:
    """Wait until the event is set or the poll is due. Return whether the poll is due."""
    if poll is None:
        await woken.wait()
        return False
    while not woken.is_set():
        with suppress(TimeoutError):
            async with asyncio.timeout(poll.seconds):
                await woken.wait()
        if poll.is_due():
            return True
    return False
