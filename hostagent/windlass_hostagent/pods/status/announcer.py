"""Reports short-lived states only for the pods that stay in them longer.

These are the states that most pods leave within a second, such as ContainerCreating.
"""

import asyncio
from collections.abc import Awaitable, Callable

from windlass import Clock
from windlass.backoff import jittered
from windlass.logs import get_logger

ANNOUNCE_SECONDS = 1.0
"""A pod that starts within this time gets only one status update."""
RETRY_SECONDS = 1.0
QUEUED_SECONDS = 2.0
QUEUED_AT_ONCE = 10
QUEUED_INTERVAL_SECONDS = 5.0
"""Between the further reports of pods that wait for a start slot. One for each pod would slow a burst down."""
Report = Callable[[], Awaitable[None]]
log = get_logger(__name__)


class Announcer:
    """Sends one report at a time, so most pods of a burst are running before their turn."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._pending: dict[str, Report] = {}
        self._due: asyncio.Queue[tuple[float, str]] = asyncio.Queue()
        self._queued: dict[str, Report] = {}
        self._has_queued = asyncio.Event()

    def schedule(self, uid: str, report: Report) -> None:
        """Call `report` after `ANNOUNCE_SECONDS`, and again until it succeeds."""
        if uid not in self._pending:
            self._pending[uid] = report
            self._due.put_nowait((self._clock.monotonic() + ANNOUNCE_SECONDS, uid))

    def cancel(self, uid: str) -> None:
        """Drop a pod's scheduled report, because a later status is being reported."""
        self._pending.pop(uid, None)

    def schedule_queued(self, uid: str, report: Report) -> None:
        """Call `report` for a pod that waits for a start slot, as far as the rate of such reports allows."""
        self._queued[uid] = report
        self._has_queued.set()

    def cancel_queued(self, uid: str) -> None:
        """Drop the report of a pod that no longer waits."""
        self._queued.pop(uid, None)

    async def run_queued(self) -> None:
        """Report waiting pods until cancelled. The last arrivals are first, because they wait longest."""
        while True:
            await self._has_queued.wait()
            await self._clock.sleep(QUEUED_SECONDS)
            sent = 0
            while self._queued:
                await self._send(*self._queued.popitem())
                sent += 1
                if sent >= QUEUED_AT_ONCE:
                    await self._clock.sleep(QUEUED_INTERVAL_SECONDS)
            self._has_queued.clear()

    async def run(self) -> None:
        """Report until cancelled."""
        while True:
            due, uid = await self._due.get()
            await self._clock.sleep(due - self._clock.monotonic())
            if uid in self._pending:
                await self._send(uid, self._pending.pop(uid))

    async def _send(self, uid: str, report: Report) -> None:
        try:
            await report()
        except Exception as error:  # noqa: BLE001 - no pod waits for this
            log.warning("pod_not_announced", pod_uid=uid, error=repr(error))
            self.schedule(uid, report)
            await self._clock.sleep(jittered(RETRY_SECONDS))
