"""The last step of every write: enter the commit wrappers, encode, check the size and the fence, and commit.

With dryRun the store is only read.

An update that changes nothing is not committed. The server maintains a few objects without wrappers, such as the system
namespaces, the Service `kubernetes`, and the expiry of Events. To replace `commit_wrappers/quota` or
`commit_wrappers/service-addresses` and keep its kind served, register a wrapper under the same name.
"""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, TypeVar

import orjson

from windlass.apimachinery.apply.envelope import Envelope
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import BadRequestError, KeyExistsError, TooLargeError
from windlass.plugin.apiserver import CommitWrapper, Write
from windlass.registry.backend import Backend
from windlass.registry.current import Current
from windlass.registry.errors import already_exists
from windlass.registry.fencing import Fence, fenced
from windlass.registry.options import RequestContext, Target
from windlass.store.cache.cached import Draft
from windlass.store.interface import value_limit

DELETION_BYTES = 4096
"""How much of the store's size limit is reserved for what a deletion adds: timestamp, finalizers and conditions."""
T = TypeVar("T")
Commit = Callable[[], Awaitable[T]]


@dataclass(slots=True)
class PendingWrite(Write):
    """A `Write` as the built-in wrappers get it. They never change `new` in place, but may assign a changed copy."""

    backend: Backend
    context: RequestContext


def commit_create(backend: Backend, context: RequestContext, target: Target, new: Envelope) -> Awaitable[bytes]:
    """Commit a new object; return it as clients see it. Raises AlreadyExistsError."""
    wrappers = backend.wrappers.of(target.kind)
    if not wrappers:
        return _create(backend, context, target.kind, new)
    write = _pending("CREATE", backend, context, target, new=new.obj, old=None)
    return _wrapped(wrappers, write, lambda: _create(backend, context, target.kind, _to_store(new, write)))


def commit_update(
    backend: Backend, context: RequestContext, target: Target, new: Envelope, old: Current, *, operation: str = "UPDATE"
) -> Awaitable[bytes]:
    """Replace `old`; return the object as clients see it. Raises RevisionMismatchError."""
    kind = target.kind
    wrappers = backend.wrappers.of(kind)
    if not wrappers:
        return _update(backend, context, kind, new, old.revision)
    write = _pending(operation, backend, context, target, new=new.obj, old=old.obj)
    return _wrapped(wrappers, write, lambda: _update(backend, context, kind, _to_store(new, write), old.revision))


async def commit_delete(
    backend: Backend, context: RequestContext, target: Target, old: Current, *, operation: str = "DELETE"
) -> None:
    """Remove `old` from the store. Raises RevisionMismatchError."""
    write = _pending(operation, backend, context, target, new=None, old=old.obj)
    commit = partial(_delete, backend, context, target, old.revision)
    await _wrapped(backend.wrappers.of(target.kind), write, commit)


def _pending(
    operation: str, backend: Backend, context: RequestContext, target: Target, *, new: Obj | None, old: Obj | None
) -> PendingWrite:
    kind, namespace, name, subresource = target
    return PendingWrite(
        operation, kind, namespace, name, subresource, new, old, context.user, context.dry_run, backend, context
    )


def _to_store(new: Envelope, write: Write) -> Envelope:
    """Return the object with what the wrappers have filled in."""
    assert write.new is not None
    return new if write.new is new.obj else new.with_obj(write.new)


def _wrapped[T](wrappers: Sequence[CommitWrapper], write: PendingWrite, commit: Commit[T]) -> Awaitable[T]:
    """Commit inside the wrappers, outermost first. Most skip most writes, and those cost no coroutine."""
    if wrappers and not write.backend.cache.is_synced:  # it may lack what they enforce, such as quotas
        return _after_barrier(wrappers, write, commit)
    return _inside(iter(wrappers), write, commit)


async def _after_barrier[T](wrappers: Sequence[CommitWrapper], write: PendingWrite, commit: Commit[T]) -> T:
    await write.backend.cache.read_barrier(write.backend.barrier_timeout_seconds)
    return await _inside(iter(wrappers), write, commit)


def _inside[T](remaining: Iterator[CommitWrapper], write: PendingWrite, commit: Commit[T]) -> Awaitable[T]:
    for wrapper in remaining:
        manager = wrapper.wrap(write)
        if manager is not None:
            return _entered(manager, partial(_inside, remaining, write, commit))
    return commit()


async def _entered[T](manager: AbstractAsyncContextManager[object], commit: Commit[T]) -> T:
    async with manager:
        return await commit()
    raise AssertionError(f"{manager!r} has suppressed the error of a commit")


def _draft(backend: Backend, kind: KindDefinition, key: str, new: Envelope) -> Draft:
    """Encode an object for the store. Raises TooLargeError, BadRequestError."""
    obj = new.obj
    if kind.to_storage is not None:
        metadata = {name: value for name, value in obj["metadata"].items() if name != "resourceVersion"}
        obj = kind.to_storage({**obj, "metadata": metadata})
    try:
        draft = backend.cache.draft(kind, key, obj, new.managed)
    except (TypeError, ValueError, RecursionError) as error:
        raise BadRequestError(f"the object cannot be encoded as JSON: {error}") from error
    size = len(draft.value)
    if size > value_limit(backend.store) - DELETION_BYTES and not _may_exceed_limit(backend, key, obj, draft):
        raise _too_large(backend, kind, str(size))
    return draft


def check_size(backend: Backend, kind: KindDefinition, value: Any) -> None:
    """Raise 413 for a large object that cannot be stored, before more work is spent on it."""
    with suppress(orjson.JSONEncodeError):  # a later step reports it
        size = len(orjson.dumps(value))
        if size > value_limit(backend.store):
            raise _too_large(backend, kind, f"at least {size}")


def _too_large(backend: Backend, kind: KindDefinition, size: str) -> TooLargeError:
    return TooLargeError(
        f"{kind.kind} is too large: {size} bytes when encoded as JSON, with binary data in base64; "
        f"the limit of this cluster's store is {value_limit(backend.store) - DELETION_BYTES}; split it up"
    )


def _may_exceed_limit(backend: Backend, key: str, obj: Obj, draft: Draft) -> bool:
    """Return whether the object may exceed the limit.

    It may if the object is being deleted, or was stored over the limit and does not grow.
    """
    if obj["metadata"].get("deletionTimestamp"):
        return len(draft.value) <= value_limit(backend.store)
    stored = backend.cache.lookup(key)
    return stored is not None and len(draft.encoded(stored.revision)) <= len(stored.encoded)


def with_revision(obj: Obj, revision: int) -> Obj:
    """Return the object with its resourceVersion set."""
    return {**obj, "metadata": {**obj["metadata"], "resourceVersion": str(revision)}}


async def _create(backend: Backend, context: RequestContext, kind: KindDefinition, new: Envelope) -> bytes:
    obj = new.obj
    name = obj["metadata"]["name"]
    key = kind.key(obj["metadata"].get("namespace"), name)
    if kind.conversion is not None:
        await kind.conversion.prepare((obj,), for_storage=True)
    draft = _draft(backend, kind, key, new)
    if context.dry_run:
        await _check_fence(backend, context)
        if await backend.store.get(key) is not None:
            raise already_exists(kind, name)
        return new.encode()
    try:
        revision = await fenced(backend, context.fence, partial(backend.store.create, key, draft.value))
    except KeyExistsError:
        raise already_exists(kind, name) from None
    return _as_written(kind, new, draft, revision)


async def _update(
    backend: Backend, context: RequestContext, kind: KindDefinition, new: Envelope, revision: int
) -> bytes:
    obj = new.obj
    key = kind.key(obj["metadata"].get("namespace"), obj["metadata"]["name"])
    if kind.conversion is not None:
        await kind.conversion.prepare((obj,), for_storage=True)
    draft = _draft(backend, kind, key, new)
    if context.dry_run:
        await _check_fence(backend, context)
    else:
        commit = partial(backend.store.update, key, draft.value, revision=revision)
        revision = await fenced(backend, context.fence, commit)
    return _as_written(kind, new, draft, revision)


def _as_written(kind: KindDefinition, new: Envelope, draft: Draft, revision: int) -> bytes:
    """Return the object encoded in the request's API version, which is usually the storage version."""
    if kind.to_storage is None:
        return draft.encoded(revision)
    return new.with_obj(with_revision(new.obj, revision)).encode()


async def _delete(backend: Backend, context: RequestContext, target: Target, revision: int) -> None:
    key = target.kind.key(target.namespace, target.name)
    if context.dry_run:
        await _check_fence(backend, context)
        return
    await fenced(backend, context.fence, partial(backend.store.delete, key, revision=revision))


async def _check_fence(backend: Backend, context: RequestContext) -> None:
    if context.fence:
        await Fence(backend, context.fence).guard()
