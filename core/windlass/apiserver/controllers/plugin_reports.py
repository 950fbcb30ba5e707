"""Publishes this API server's PluginReport.

It also deletes those of API servers and managers that stopped renewing theirs.
"""

from contextlib import suppress
from functools import partial

from windlass.apis.windlass.names import report_name
from windlass.apis.windlass.v1 import KINDS
from windlass.apiserver.controllers.bootstrap import ensure_object
from windlass.clock import housekeeping
from windlass.errors import RevisionMismatchError, StoreUnavailableError, UnknownOutcomeError
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.reports.publishing import CONTROL_PLANE, RENEW_SECONDS, build_report, publish_renewed
from windlass.registry.backend import Backend

EXPIRY_SECONDS = 3 * RENEW_SECONDS
(KIND,) = KINDS


class PluginReports:
    """Runs in every API server. Each measures a report's age on its own clock."""

    def __init__(self, backend: Backend, plugins: PluginManager, instance: str) -> None:
        self._backend = backend
        self._build = partial(build_report, plugins, "apiserver", instance)
        self._key = KIND.key(None, report_name("apiserver", instance))

    async def publish(self) -> None:
        """Publish until cancelled. The report goes straight to the store, so that no broken plugin can hide it."""
        store = self._backend.store
        clock = self._backend.clock
        write = partial(ensure_object, store, clock, self._key, fields=("spec",))
        await publish_renewed(self._build, write, self._withdraw, clock)

    async def _withdraw(self) -> None:
        stored = await self._backend.store.get(self._key)
        if stored is not None:
            await self._backend.store.delete(self._key, revision=stored.revision)

    async def expire(self) -> None:
        """Delete expired reports until cancelled."""
        backend = self._backend
        first_seen = dict[tuple[str, int], float]()
        clock = housekeeping(backend.clock)
        while True:
            await clock.sleep(RENEW_SECONDS)
            with suppress(StoreUnavailableError, UnknownOutcomeError, RevisionMismatchError):
                found = []
                for prefix in (KIND.key(None, report_name(process, "")) for process in CONTROL_PLANE):
                    cached = await backend.cache.search(prefix, backend.barrier_timeout_seconds)
                    found += [(KIND.key(None, report.name), report.revision) for report in cached]
                now = clock.monotonic()
                first_seen = {version: first_seen.get(version, now) for version in found}
                for (key, revision), since in first_seen.items():
                    if now - since >= EXPIRY_SECONDS:
                        await backend.store.delete(key, revision=revision)
