"""Deletes the records of deleted Nodes once their certificates have expired; see `windlass.auth.revocation`."""

from contextlib import suppress
from datetime import timedelta

import orjson

from windlass.apiserver.context import Server
from windlass.auth.revocation import ISSUE_TIME, PREFIX
from windlass.certificates import LIFETIME_SECONDS
from windlass.clock import parse_rfc3339
from windlass.errors import RevisionMismatchError, StoreUnavailableError, UnknownOutcomeError
from windlass.registry.backend import Backend

INTERVAL_SECONDS = 86400.0


class NodeRevocation:
    """Runs in every API server."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._previous_time = backend.clock.now()

    async def run(self) -> None:
        """Prune the records once a day, until cancelled."""
        while True:
            await self._backend.clock.sleep(INTERVAL_SECONDS)  # first, because a clock may be wrong at boot
            with suppress(RevisionMismatchError, StoreUnavailableError, UnknownOutcomeError):  # they can wait a day
                await self._prune()

    async def _prune(self) -> None:
        """Delete the records that had expired at the previous round too.

        Waiting for two rounds ensures that a brief clock error restores no access.
        """
        store = self._backend.store
        now = self._backend.clock.now()
        expired_before = min(now, self._previous_time) - timedelta(seconds=LIFETIME_SECONDS)
        self._previous_time = now
        for stored in (await store.list(PREFIX)).items:
            record = orjson.loads(stored.value)
            if parse_rfc3339(max(record["deletionTime"], record.get(ISSUE_TIME, ""))) < expired_before:
                await store.delete(stored.key, revision=stored.revision)


def build(server: Server) -> NodeRevocation:
    """Return the controller."""
    return NodeRevocation(server.own_backend)
