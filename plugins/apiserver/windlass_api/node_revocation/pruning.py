"""Deletes the records of deleted Nodes once their certificates have expired; see `windlass.auth.revocation`."""

from contextlib import suppress

import orjson

from windlass.apiserver.context import Server
from windlass.auth.revocation import ISSUE_TIME, PREFIX
from windlass.certificates import LIFETIME_SECONDS
from windlass.clock import expiry_time, parse_rfc3339
from windlass.errors import RevisionMismatchError, StoreUnavailableError, UnknownOutcomeError
from windlass.registry.backend import Backend

INTERVAL_SECONDS = 86400.0


class NodeRevocation:
    """Runs in every API server."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._previous_limit = expiry_time(backend.clock, LIFETIME_SECONDS)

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
        limit = expiry_time(self._backend.clock, LIFETIME_SECONDS)
        expired_before = min(limit, self._previous_limit)
        self._previous_limit = limit
        for stored in (await store.list(PREFIX)).items:
            record = orjson.loads(stored.value)
            if parse_rfc3339(max(record["deletionTime"], record.get(ISSUE_TIME, ""))) < expired_before:
                await store.delete(stored.key, revision=stored.revision)


def build(server: Server) -> NodeRevocation:
    """Return the controller."""
    return NodeRevocation(server.own_backend)
