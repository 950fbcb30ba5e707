"""Limits the number of a user's namespaces, and makes a new one usable before its creation returns."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager

from windlass import ForbiddenError, KindDefinition, Obj
from windlass.apis.resources import NAMESPACES, ROLEBINDINGS
from windlass.plugin.apiserver import ServerContext, Write
from windlass_users.patterns.guards import prepare
from windlass_users.patterns.listing import created_by
from windlass_users.patterns.records import owner_of, pattern_user
from windlass_users.tokens import User


class Creation:
    """The commit wrapper."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._lock = asyncio.Lock()

    def applies_to(self, kind: KindDefinition) -> bool:
        """Return whether the kind is Namespace."""
        return kind.resource == NAMESPACES

    def wrap(self, write: Write) -> AbstractAsyncContextManager[None] | None:
        """Wrap the creation of an owned namespace. Raises 403 if its owner has too many."""
        if write.new is None or write.old is not None or not owner_of(write.new):
            return None
        user = pattern_user(self._server.reader, owner_of(write.new))
        if user is None:
            raise ForbiddenError(f'namespaces "{write.name}" is forbidden: the user has been removed')
        return self._creating(user, write.new, dry_run=write.dry_run)

    @asynccontextmanager
    async def _creating(self, user: User, namespace: Obj, *, dry_run: bool) -> AsyncIterator[None]:
        client = self._server.client
        name = namespace["metadata"]["name"]
        async with self._lock:
            await self._check_count(user, name)
            yield
            if dry_run:
                return
            try:
                await self._check_count(user, name)
            except ForbiddenError:  # another API server has created one at the same time
                await client.delete(NAMESPACES, name, uid=namespace["metadata"]["uid"])
                raise
        await prepare(client, user, name)
        await client.list(ROLEBINDINGS, name)  # this waits until the cache, which the authorizers read, has the binding

    async def _check_count(self, user: User, name: str) -> None:
        owned = await created_by(self._server.client, user.name)
        others = sorted({namespace["metadata"]["name"] for namespace in owned} - {name})
        if len(others) >= int(user.max_namespaces):
            raise ForbiddenError(
                f'namespaces "{name}" is forbidden: user {user.name} may have {user.max_namespaces} namespaces, and '
                f"has {', '.join(others)}; delete one, and wait until it is gone"
            )
