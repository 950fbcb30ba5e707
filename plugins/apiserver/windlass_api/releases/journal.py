"""The record of a release in progress, as the lease of the server that carries it out.

Each write requires the revision of the one before it. Another server takes over by writing the record, once that has
not changed for `ABANDONED_SECONDS` by its own clock. The holder stops earlier if it cannot write.
"""

import asyncio
from contextlib import suppress
from typing import Self

from windlass.aio import within
from windlass.apimachinery.apply import envelope
from windlass.apimachinery.types import Obj
from windlass.errors import RevisionMismatchError, StoreUnavailableError, UnknownOutcomeError, WindlassError
from windlass.registry.backend import Backend
from windlass_api.releases.kinds import IN_PROGRESS, RELEASE, Phase

IN_PROGRESS_LABEL = "windlass.dev/in-progress"
"""Lets a server find the releases in progress without parsing the others."""
RENEW_SECONDS = 3.0
SAVE_SECONDS = 12.0
ABANDONED_SECONDS = 20.0
RETRY_SECONDS = 1.0
MAX_MESSAGE_LENGTH = 4096


class LeaseLostError(WindlassError):
    """The record was deleted, another server has taken over, or the store cannot be written."""


class Journal:
    """Writes one Release."""

    def __init__(self, backend: Backend, record: Obj, revision: int) -> None:
        self.record = record
        self._backend = backend
        self._revision = revision
        self._lock = asyncio.Lock()

    @classmethod
    async def create(cls, backend: Backend, record: Obj) -> Self:
        """Store a new Release. Raises KeyExistsError."""
        return cls(backend, record, await backend.store.create(_key(record), _encoded(record)))

    @property
    def phase(self) -> Phase:
        """The phase that was saved last."""
        return Phase(self.record["status"]["phase"])

    async def save(self, **status: object) -> None:
        """Change fields of the status, and renew the lease. Raises LeaseLostError."""
        if "message" in status:
            status["message"] = str(status["message"])[:MAX_MESSAGE_LENGTH]
        async with self._lock:
            old = self.record["status"]
            record = self.record | {"status": old | status | {"renewals": old.get("renewals", 0) + 1}}
            try:
                self._revision = await within(self._backend.clock, SAVE_SECONDS, self._update(record))
            except (RevisionMismatchError, UnknownOutcomeError, TimeoutError) as error:
                raise LeaseLostError from error
            self.record = record

    async def _update(self, record: Obj) -> int:
        while True:
            with suppress(StoreUnavailableError):
                return await self._backend.store.update(_key(record), _encoded(record), revision=self._revision)
            await self._backend.clock.sleep(RETRY_SECONDS)

    async def renew(self) -> None:
        """Keep the lease until cancelled. Raises LeaseLostError."""
        while True:
            await self._backend.clock.sleep(RENEW_SECONDS)
            if self.phase in IN_PROGRESS:
                await self.save()


def _key(record: Obj) -> str:
    return RELEASE.key(record["metadata"]["namespace"], record["metadata"]["name"])


def _encoded(record: Obj) -> bytes:
    metadata = {key: value for key, value in record["metadata"].items() if key not in ("labels", "resourceVersion")}
    if record["status"]["phase"] in IN_PROGRESS:
        metadata["labels"] = {IN_PROGRESS_LABEL: "true"}
    return envelope.dump_object(record | {"metadata": metadata})
