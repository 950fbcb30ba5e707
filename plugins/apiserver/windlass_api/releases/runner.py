"""The server controller that takes over the releases whose server has stopped.

It is built with every server, so it imports the rest only when there is a release.
"""

from contextlib import suppress

from windlass.apimachinery.selectors import parse_label_selector
from windlass.apiserver.context import Server
from windlass.errors import CompactedError
from windlass.logs import get_logger
from windlass_api.releases.journal import ABANDONED_SECONDS, IN_PROGRESS_LABEL, RENEW_SECONDS, Journal
from windlass_api.releases.kinds import RELEASE
from windlass_api.releases.services import services_of

log = get_logger(__name__)


class Runner:
    """Every API server process has one."""

    def __init__(self, server: Server) -> None:
        self._services = services_of(server)
        self._unchanged_since: dict[int, float] = {}
        """When each record in progress was first seen, by its revision."""

    async def run(self) -> None:
        """Watch the records. Without a release in progress, it never wakes up."""
        try:
            while True:
                await self._watch()
        finally:
            await self._services.tasks.stop()

    async def _watch(self) -> None:
        cache = self._services.backend.cache
        await cache.wait_synced()
        selector = parse_label_selector(f"{IN_PROGRESS_LABEL}=true")
        records = cache.kind_cache(RELEASE)
        watcher = records.watch(cache.revision, "", selector)
        try:
            now = self._services.clock.monotonic()
            in_progress = records.select("", selector)
            self._unchanged_since = {one.revision: self._unchanged_since.get(one.revision, now) for one in in_progress}
            for cached in in_progress:
                if now - self._unchanged_since[cached.revision] >= ABANDONED_SECONDS:
                    self._unchanged_since[cached.revision] = now
                    self._take_over(Journal(self._services.backend, cached.bare, cached.revision))
            with suppress(CompactedError):  # the cache lists the store again
                await (self._services.clock.sleep(RENEW_SECONDS) if in_progress else watcher.next_batch())
        finally:
            watcher.close()

    def _take_over(self, journal: Journal) -> None:
        from windlass_api.releases.execution import resume  # noqa: PLC0415 - see the module's docstring

        metadata = journal.record["metadata"]
        log.info("release_resumed", namespace=metadata["namespace"], name=metadata["name"])
        self._services.tasks.start(resume(self._services, journal))
