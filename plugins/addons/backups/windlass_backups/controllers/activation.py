"""Keeps a controller down to one watch, and its code unimported, until backups are used."""

import asyncio
import pkgutil

from windlass import Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_backups.names import REPOSITORIES, awaits_backup


class WhenUsed:
    """Waits for a BackupRepository, or for a claim that names a backup. Then imports and runs `target`.

    Such a claim needs the controller even without a repository, to report why it stays Pending.
    """

    def __init__(self, context: ControllerContext, target: str) -> None:
        self._target = target
        self._context = context
        self._repositories = context.informers.informer(REPOSITORIES)
        self._claims = context.informers.informer(PERSISTENTVOLUMECLAIMS)

    async def run(self) -> None:
        """Run until cancelled."""
        await self._wait_until_used()
        build = pkgutil.resolve_name(self._target)
        await build(self._context).run()

    async def _wait_until_used(self) -> None:
        is_used = asyncio.Event()

        def note_claim(_type: str, _old: Obj | None, claim: Obj | None) -> None:
            if claim is not None and awaits_backup(claim):
                is_used.set()

        stops = [
            self._repositories.on_event(lambda *_: is_used.set(), replay=True),
            self._claims.on_event(note_claim, replay=True),
        ]
        try:
            await is_used.wait()
        finally:
            for stop in stops:
                stop()
