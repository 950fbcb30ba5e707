"""The server's background work: it stores, copies and expires entries."""

from windlass.aio import every, offload
from windlass.clock import expiry_time, housekeeping
from windlass.plugin.apiserver import ServerContext
from windlass_history.server import origins
from windlass_history.server.recorder import Recorder
from windlass_history.server.replication import Replication
from windlass_history.server.tables import Kind, Tables

HOUR = 3600
DAY = 86400
MAX_EXPIRED_SECONDS = 6 * HOUR
"""How much of the history one hourly sweep removes at most, for a wrong clock that left no `windlass.clock.Gap`."""


class Maintenance:
    """The server controller."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._recorder = server.shared(Recorder)
        self._unused: set[str] = set()

    async def run(self) -> None:
        """Run until cancelled."""
        await every(self._recorder.run(), self._server.shared(Replication).run(), self._sweep_hourly())

    async def _sweep_hourly(self) -> None:
        while True:
            await housekeeping(self._server.clock).sleep(HOUR)
            if self._recorder.database.path.exists():
                await self.sweep()

    async def sweep(self) -> None:
        """Remove old records, and the origins that no object has needed since the last sweep."""
        database = self._recorder.database
        oldest = await database.run(Tables.oldest_time)
        if oldest is not None:
            limit = expiry_time(self._server.clock, self._server.config["max_record_days"] * DAY).timestamp()
            while await database.run(Tables.expire, min(limit, oldest + MAX_EXPIRED_SECONDS)):
                pass
        stored = await database.run(Tables.of_kind, Kind.ORIGIN)
        unused = await offload(origins.unused, stored, self._server.reader)  # it parses every workload, and many pods
        await database.run(Tables.remove, Kind.ORIGIN, unused & self._unused)
        self._unused = unused
