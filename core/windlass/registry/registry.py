"""The registry of one kind: every verb that the API offers on it."""

import asyncio
from collections.abc import Awaitable, Sequence
from typing import TYPE_CHECKING, Any

from windlass.apimachinery.patches.patch import APPLY_PATCH
from windlass.apimachinery.scheme import KindDefinition
from windlass.errors import NotFoundError
from windlass.registry.backend import Backend
from windlass.registry.conversion import convert
from windlass.registry.errors import not_found
from windlass.registry.generic import applying, create, delete, reading, scale, update
from windlass.registry.generic.continuation import Snapshots
from windlass.registry.generic.patching import can_multiply, patch_transform, sees_managers
from windlass.registry.namespaces.finalize import finalize
from windlass.registry.options import Body, DeleteOptions, ListOptions, Patch, RequestContext, Target, Written

if TYPE_CHECKING:
    from windlass.store.cache.watchcache import CachedObject

COLLECTION_WORKERS = 16


class Registry:
    """One kind's verbs. `namespace` is '' for cluster-scoped kinds and, in lists, for all namespaces.

    The methods raise ApiError subclasses, and the store's StoreUnavailableError and UnknownOutcomeError.
    """

    def __init__(self, kind: KindDefinition, backend: Backend, snapshots: Snapshots) -> None:
        self.kind = kind
        self.backend = backend
        self._lister = reading.Lister(kind, backend, snapshots)

    async def get(self, namespace: str, name: str, *, resource_version: str = "") -> CachedObject:
        """Return one object as cached: encoded bytes, parsed on demand. Never mutate it."""
        if resource_version or not self.backend.cache.is_current:
            await reading.wait_for_version(self.backend, resource_version)
        found = self.backend.cache.kind_cache(self.kind).get(namespace, name)
        if found is None:
            raise not_found(self.kind, name)
        if self.kind.conversion is not None:
            await self.kind.conversion.prepare((found.bare,))
        return found

    async def list(self, namespace: str, options: ListOptions) -> reading.Listing:
        """Return a page of objects, or all. They are in their stored version."""
        return await self._lister.list(namespace, options)

    def create(self, context: RequestContext, namespace: str, body: Body) -> Awaitable[Written]:
        """Create an object."""
        return create.create(self.backend, context, Target(self.kind, namespace, ""), body)

    def update(self, context: RequestContext, target: Target, body: Body) -> Awaitable[Written]:
        """Replace an object, or the part that a subresource writes (such as 'status' or 'resize')."""
        return update.update(self.backend, context, target, body)

    def patch(self, context: RequestContext, target: Target, patch: Patch) -> Awaitable[Written]:
        """Patch an object, or the part that a subresource writes (such as 'status' or 'resize')."""
        if patch.media_type == APPLY_PATCH:
            return applying.apply_patch(self.backend, context, target, patch)
        transform = patch_transform(self.kind, context, patch)
        context.large = context.large or can_multiply(patch)
        view = update.with_managers if sees_managers(patch) else update.read_only
        return update.modify(self.backend, context, target, transform, view=view)

    async def delete(self, context: RequestContext, target: Target, options: DeleteOptions) -> Written:
        """Delete an object, or mark it deleted."""
        return await delete.delete(self.backend, context, target, options)

    async def delete_collection(
        self, context: RequestContext, namespace: str, options: ListOptions, how: DeleteOptions
    ) -> reading.Listing:
        """Delete the selected objects concurrently, and return them as they were listed. Missing ones are skipped."""
        listing = await self.list(namespace, options)
        queue = iter(listing.items)

        async def work() -> None:
            for item in queue:
                try:
                    await self.delete(context, Target(self.kind, item.namespace, item.name), how)
                except NotFoundError:
                    continue

        await _all([work() for _ in range(min(COLLECTION_WORKERS, len(listing.items)))])
        return listing

    async def get_scale(self, namespace: str, name: str, *, resource_version: str = "") -> dict[str, Any]:
        """Return an object's Scale."""
        cached = await self.get(namespace, name, resource_version=resource_version)
        (obj,) = await convert([cached.bare], None, self.kind)
        return scale.scale_of(self.kind, obj)

    async def update_scale(self, context: RequestContext, target: Target, body: Body) -> dict[str, Any]:
        """Set the replicas from a Scale; return the new Scale."""
        written = await scale.update_scale(self.backend, context, target, body)
        return scale.scale_of(self.kind, written.obj)

    async def patch_scale(self, context: RequestContext, target: Target, patch: Patch) -> dict[str, Any]:
        """Patch an object's Scale; return the new Scale."""
        written = await scale.patch_scale(self.backend, context, target, patch)
        return scale.scale_of(self.kind, written.obj)

    async def finalize(self, context: RequestContext, target: Target, body: Body) -> Written:
        """Replace a namespace's own finalizers."""
        return await finalize(self.backend, context, target, body)


async def _all(jobs: Sequence[Any]) -> None:
    """Await jobs together; the first error is raised as it is, not as a group."""
    try:
        async with asyncio.TaskGroup() as group:
            for job in jobs:
                group.create_task(job)
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from None
