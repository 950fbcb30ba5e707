"""Delays the machine's shutdown until its pods are halted."""

import math
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path

from windlass import Clock
from windlass.aio import first
from windlass.logs import get_logger
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.shutdown.delay_limit import DROP_IN, raised_limit, report_limit
from windlass_hostagent.shutdown.halt import NodeHalt
from windlass_hostagent.shutdown.logind import Logind, LogindUnavailableError
from windlass_hostagent.shutdown.order import SLACK_SECONDS

RETRY_SECONDS = 30.0
POLL_SECONDS = 5.0
log = get_logger(__name__)


class HaltGuard:
    """Handles logind's shutdown signal. Each pod gets its own grace period, and starts again after the boot."""

    def __init__(
        self, halt: NodeHalt, clock: Clock, degraded: Degradations, *, bus_address: str = "", drop_in: Path = DROP_IN
    ) -> None:
        self._halt = halt
        self._clock = clock
        self._degraded = degraded
        self._bus_address = bus_address
        self._drop_in = drop_in
        self._held = ExitStack()
        """Outlasts the connection, because the bus stops during the shutdown."""

    async def run(self) -> None:
        """Listen until cancelled. Without logind, only the unit of `windlass service` halts the pods."""
        reported = ""
        while True:
            try:
                async with Logind.connect(self._bus_address) as logind:
                    await first(self._listen(logind), self._raise_limit(logind))
            except LogindUnavailableError as error:
                if str(error) != reported:
                    reported = str(error)
                    log.warning("shutdown_not_watched", error=reported)
            await self._clock.sleep(RETRY_SECONDS)

    async def _listen(self, logind: Logind) -> None:
        await logind.inhibit()
        async for beginning in logind.announcements():
            if not beginning:
                log.info("shutdown_called_off")
                self._held.close()
                await logind.inhibit()
                continue
            log.warning("node_shutting_down")
            self._held.enter_context(self._halt.holding())
            try:
                await self._halt.stop_pods(math.inf, lambda message: log.warning("halting_pods", detail=message))
            finally:
                logind.release()

    async def _raise_limit(self, logind: Logind) -> None:
        """Keep logind's limit above what the pods need. It is fixed once a shutdown has begun."""
        requested = 0.0
        allowed = 0.0
        async with AsyncExitStack() as raised:
            while True:
                needed = await self._halt.needed_seconds()
                if needed > requested:
                    requested = needed
                    limit = raised_limit(logind, needed + SLACK_SECONDS, self._clock, self._drop_in)
                    allowed = await raised.enter_async_context(limit)
                report_limit(self._degraded, allowed, needed)
                await self._clock.sleep(POLL_SECONDS)
