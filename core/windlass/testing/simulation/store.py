"""A memory store in which a fraction of the commits fails, before or after it is applied."""

from collections.abc import Coroutine
from random import Random
from typing import Any

from windlass.errors import StoreUnavailableError, UnknownOutcomeError
from windlass.store.interface import Change, Guard
from windlass.store.memory import MemoryStore


class UnreliableStore(MemoryStore):
    """`failure_rate` may change at any time.

    Half of the failed commits are applied, and only their response is lost.
    """

    def __init__(self, random: Random) -> None:
        super().__init__()
        self._random = random
        self.failure_rate = 0.0
        self.failures = 0

    async def create(self, key: str, value: bytes, *, guard: Guard | None = None) -> int:
        """See `Store.create`."""
        return await self._commit_or_fail(super().create(key, value, guard=guard))

    async def update(self, key: str, value: bytes, *, revision: int, guard: Guard | None = None) -> int:
        """See `Store.update`."""
        return await self._commit_or_fail(super().update(key, value, revision=revision, guard=guard))

    async def delete(self, key: str, *, revision: int, guard: Guard | None = None) -> int:
        """See `Store.delete`."""
        return await self._commit_or_fail(super().delete(key, revision=revision, guard=guard))

    def changes_since(self, revision: int) -> list[Change]:
        """Return every change above a revision."""
        return self._history.after(revision)

    async def _commit_or_fail(self, commit: Coroutine[Any, Any, int]) -> int:
        roll = self._random.random() if self.failure_rate else 1.0
        if roll >= self.failure_rate:
            return await commit
        self.failures += 1
        if roll < self.failure_rate / 2:
            commit.close()  # the commit was not applied
            raise StoreUnavailableError("simulated commit failure")
        await commit
        raise UnknownOutcomeError("simulated loss of the commit's response")
