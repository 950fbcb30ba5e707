"""Lists a whole store while it changes."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from windlass.aio import first, yield_to_loop
from windlass.errors import CompactedError, StoreUnavailableError
from windlass.store.interface import Change, Page, Store

LIST_PAGE = 500


class StoreListing:
    """Follows the store while it reads the pages. Afterwards, the store's history might not reach back far enough.

    The pages and `changes` together have everything up to `revision`, and parts of what follows up to `newest`.
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        self.changes: dict[str, Change] = {}
        """The latest change of each key, oldest first."""
        self.revision = 0
        self.newest = 0

    async def read(self, on_page: Callable[[Page], Awaitable[None]]) -> None:
        """Pass on all pages. Raises StoreUnavailableError."""
        page = await self._store.list("", limit=LIST_PAGE)
        self.revision = page.revision
        if page.more:
            await first(self._read_from(page, on_page), self._follow())
        else:
            await self._read_from(page, on_page)
        self.newest = max(self.newest, self.revision)

    async def _read_from(self, page: Page, on_page: Callable[[Page], Awaitable[None]]) -> None:
        while True:
            self.newest = max([self.newest, page.revision, *(stored.revision for stored in page.items)])
            await on_page(page)
            if not page.more:
                return
            await yield_to_loop()
            page = await self._store.list("", limit=LIST_PAGE, after=page.items[-1].key)

    async def _follow(self) -> None:
        """Collect changes until cancelled."""
        with suppress(CompactedError, StoreUnavailableError):  # the watch after the listing meets them again
            async for item in self._store.watch(self.revision):
                if isinstance(item, Change):
                    self.changes.pop(item.key, None)
                    self.changes[item.key] = item
                self.revision = max(self.revision, item.revision)
        await asyncio.Event().wait()
