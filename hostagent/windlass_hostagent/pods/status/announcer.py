"""Reports the states that most pods leave within a second, such as ContainerCreating, only for those that stay longer."""

import asyncio
from collections.abc import Awaitable, Callable

from windlass import Clock
from windlass.logs import get_logger

ANNOUNCE_SECONDS = 1.0
"""A pod that starts within this time gets only one status update."""
RETRY_SECONDS = 1.0
Report = Callable[[], Awaitable[None]]
log = get_logger(__name__)


class Announcer:
    """Sends one report at a time, so most pods of a burst are running before their turn."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._pending: dict[str, Report] = {}
        self._due: asyncio.Queue[tuple[float, str]] = asyncio.Queue()

    def schedule(self, uid: str, report: Report) -> None:
        """Call `report` after `ANNOUNCE_SECONDS`, and again until it succeeds."""
        if uid not in self._pending:
            self._pending[uid] = report
            self._due.put_nowait((self._clock.monotonic() + ANNOUNCE_SECONDS, uid))

    def cancel(self, uid: str) -> None:
        """Drop a pod's scheduled report, because a later status is being reported."""
        self._pending.pop(uid, None)

    async def run(self) -> None:
        """Report until cancelled."""
        while True:
            due, uid = await self._due.get()
            await self._clock.sleep(due - self._clock.monotonic())
            if (report := self._pending.pop(uid, None)) is None:
                continue
            try:
                await report()
            except Exception as error:  # noqa: BLE001 - no pod waits for this
                log.warning("pod_not_announced", pod_uid=uid, error=repr(error))
                self.schedule(uid, report)
                await self._clock.sleep(RETRY_SECONDS)
