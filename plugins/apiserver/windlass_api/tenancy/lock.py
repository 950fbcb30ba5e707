"""A lock in the store. It makes a check of other objects and a commit one step, for any number of API servers."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from windlass.errors import KeyExistsError, RevisionMismatchError, WindlassError
from windlass.registry.backend import Backend

KEY = "windlass.dev/locks/_/tenancy"
VALUE = b'{"metadata":{"name":"tenancy"}}'
"""The watch cache reads every key as an object."""
POLL_SECONDS = 0.02
ABANDONED_SECONDS = 15.0
"""After this time, its holder is assumed to have died."""


class StoreLock:
    """The requests of one server queue in memory, so only one of them polls the store."""

    def __init__(self) -> None:
        self._local = asyncio.Lock()

    @asynccontextmanager
    async def held(self, backend: Backend) -> AsyncIterator[None]:
        """Hold the lock. The cache then has every write of the earlier holders."""
        async with self._local:
            revision = await _acquire(backend)
            try:
                await backend.cache.read_barrier(backend.barrier_timeout_seconds)
                yield
            finally:
                with suppress(WindlassError):  # the next writer takes it over
                    await backend.store.delete(KEY, revision=revision)


async def _acquire(backend: Backend) -> int:
    seen = 0
    seen_since = 0.0
    while True:
        with suppress(KeyExistsError):
            return await backend.store.create(KEY, VALUE)
        stored = await backend.store.get(KEY)
        now = backend.clock.monotonic()
        if stored is not None and stored.revision != seen:
            seen = stored.revision
            seen_since = now
        elif stored is not None and now - seen_since >= ABANDONED_SECONDS:
            with suppress(RevisionMismatchError):
                return await backend.store.update(KEY, VALUE, revision=seen)
        await backend.clock.sleep(POLL_SECONDS)
