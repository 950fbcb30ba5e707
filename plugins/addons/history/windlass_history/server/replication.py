"""Copies entries between control planes.

Each server fetches what the others have stored since its last fetch. One that has stored something notifies the others
with its own request. The periodic fetch only makes up for notifications that were lost.
"""

import asyncio
from typing import TYPE_CHECKING

import orjson

from windlass import ApiError, Obj
from windlass.aio import every, first
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass.plugin.apiserver import ServerContext
from windlass_history.paths import ENTRIES
from windlass_history.server.recorder import Recorder
from windlass_history.server.tables import ERASED, PAGE, Entry, Tables

if TYPE_CHECKING:
    from windlass.client import Transport

PERIOD_SECONDS = 60.0
PAUSE_SECONDS = 0.5
REQUEST_SECONDS = 2.0
log = get_logger(__name__)


class Replication:
    """One server's exchange with the others. Get it with `server.shared`."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._recorder = server.shared(Recorder)
        self._is_notified = asyncio.Event()

    async def run(self) -> None:
        """Fetch and notify until cancelled."""
        changed = self._recorder.changed
        clock = self._server.clock
        while True:
            has_changed = changed.is_set()
            changed.clear()
            self._is_notified.clear()
            await self.fetch(notifies=has_changed)
            await first(changed.wait(), self._is_notified.wait(), housekeeping(clock).sleep(PERIOD_SECONDS))
            await clock.sleep(PAUSE_SECONDS)

    async def respond(self, request: Obj) -> Obj:
        """Return what another server lacks. Raises UnavailableError."""
        if request["notifies"]:
            self._is_notified.set()
        await self._recorder.flush()
        return await self._recorder.database.run(Tables.changes, request["cursors"])

    async def fetch(self, *, notifies: bool = False) -> None:
        """Catch up with the servers that respond."""
        endpoints = self._server.reader.get("endpoints", "default", "kubernetes") or {}
        if sum(len(subset.get("addresses") or ()) for subset in endpoints.get("subsets") or ()) < 2:
            return  # `peers` would load an HTTP client, which a single server does not need
        async with self._server.peers() as peers:
            await every(*(self._fetch_from(url, peer, notifies=notifies) for url, peer in peers.items()))

    async def _fetch_from(self, url: str, peer: Transport, *, notifies: bool) -> None:
        from windlass.client import Client  # noqa: PLC0415 - see `fetch`

        database = self._recorder.database
        count = PAGE
        try:
            while count == PAGE:
                request = {"cursors": await database.run(Tables.cursors), "notifies": notifies}
                async with asyncio.timeout(REQUEST_SECONDS):
                    changes = orjson.loads((await Client(peer).raw("POST", ENTRIES, body=request)).body)
                count = len(changes["entries"])
                if count:
                    await database.run(Tables.merge, changes)
                if any(Entry._make(entry).version == ERASED for entry in changes["entries"]):
                    await database.purge_journal()
        except (ApiError, TimeoutError) as error:
            if getattr(error, "code", 0) != 404:  # otherwise the plugin is blocked there
                log.warning("history_not_copied", server=url, error=str(error) or "no response")
