"""Load the object that a write starts from, and retry the write when that object was outdated.

The first attempt uses the watch cache. That is safe because the commit is conditional on the revision. If the attempt
would fail or change nothing, it is repeated with the object from the store.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from windlass.aio import yield_to_loop
from windlass.aio.fairness import is_large
from windlass.apimachinery.apply import envelope
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError, ConflictError, RevisionMismatchError
from windlass.registry.backend import Backend
from windlass.registry.errors import conflict, not_found
from windlass.registry.options import Target, Written

MAX_ATTEMPTS = 64


@dataclass(slots=True)
class Current:
    """The stored object and its revision. The object is a private copy.

    `fresh`: it was read from the store, not the cache. `defaulted`: it has defaults that the store lacks, so writing it
    back unchanged is not a no-op. `large`: work on it is offloaded.
    """

    stored: envelope.Envelope
    revision: int
    fresh: bool
    defaulted: bool = False
    large: bool = False

    @property
    def obj(self) -> Obj:
        """The object without its managed fields."""
        return self.stored.obj

    def require_fresh(self) -> None:
        """Make `attempt` retry with the store's object, unless this is it. Call it before skipping a write."""
        if not self.fresh:
            raise ConflictError("the cached object may be outdated")

    async def yield_to_loop(self) -> None:
        """Let other requests run, except in a retry: they may be competing for the same object."""
        if not self.fresh:
            await yield_to_loop()


async def load(backend: Backend, target: Target, *, fresh: bool) -> Current | None:
    """Return the object, from the cache unless `fresh`; None when the store has none."""
    kind = target.kind
    if not fresh:
        cached = backend.cache.kind_cache(kind).get(target.namespace, target.name)
        if cached is not None:
            parsed = envelope.parse(cached.encoded)
            return Current(await _converted(kind, parsed), cached.revision, fresh=False, large=is_large(cached.encoded))
    stored = await backend.store.get(kind.key(target.namespace, target.name))
    if stored is None:
        return None
    parsed = envelope.parse(stored.value)
    obj = parsed.obj
    obj["metadata"]["resourceVersion"] = str(stored.revision)
    defaulted = kind.stored_defaults is not None and kind.default_stored(obj) and obj["apiVersion"] == kind.api_version
    return Current(
        await _converted(kind, parsed), stored.revision, fresh=True, defaulted=defaulted, large=is_large(stored.value)
    )


async def confirm(backend: Backend, target: Target, current: Current) -> None:
    """Like `Current.require_fresh`, but without a retry if the store has this very object."""
    if current.fresh:
        return
    stored = await load(backend, target, fresh=True)
    if stored is None or stored.revision != current.revision or stored.defaulted:
        current.require_fresh()


async def _converted(kind: KindDefinition, stored: envelope.Envelope) -> envelope.Envelope:
    if kind.conversion is not None:
        await kind.conversion.prepare((stored.obj,))
    return stored if kind.from_storage is None else stored.with_obj(kind.from_storage(stored.obj))


async def attempt(backend: Backend, target: Target, step: Callable[[Current], Awaitable[Written]]) -> Written:
    """Run `step` on the current object until it commits or fails on fresh data. Raises NotFoundError."""
    await yield_to_loop()
    fresh = False
    for _ in range(MAX_ATTEMPTS):
        current = await load(backend, target, fresh=fresh)
        if current is None:
            raise not_found(target.kind, target.name)
        try:
            return await step(current)
        except RevisionMismatchError:
            fresh = True
        except ApiError:
            if current.fresh:
                raise
            fresh = True
    raise conflict(target.kind, target.name)
