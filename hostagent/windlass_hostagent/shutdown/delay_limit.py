"""Raises logind's limit on the delay of a shutdown, 5 s by default, while the agent runs.

The kubelet does so for good.
"""

import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

from windlass import Clock
from windlass.aio import within
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.shutdown.logind import Logind, LogindUnavailableError

DROP_IN = Path("/run/systemd/logind.conf.d/zz-windlass.conf")
"""It sorts after the file in which unattended-upgrades sets 30 s. A reboot removes it even if the agent was killed."""
RELOAD_CHECKS = 10
RELOAD_SECONDS = 0.2
RESTORE_SECONDS = 2.0
DEGRADED = "GracefulShutdownLimited"
log = get_logger(__name__)


def report_limit(degraded: Degradations, allowed_seconds: float, wanted_seconds: float) -> None:
    """Show on the Node whether logind's limit is too low."""
    if allowed_seconds >= wanted_seconds:
        degraded.clear(DEGRADED)
        return
    wanted = f"{wanted_seconds:g}"
    message = (
        f"Pods get {allowed_seconds:g} s instead of {wanted} s at a shutdown, because systemd-logind allows no more. "
        f"Set InhibitDelayMaxSec={wanted} in logind.conf, and restart systemd-logind and Windlass."
    )
    degraded.report(Degradation(DegradedCondition.RUNTIME, DEGRADED, message))


@asynccontextmanager
async def raised_limit(logind: Logind, seconds: float, clock: Clock, drop_in: Path) -> AsyncIterator[float]:
    """Try to raise the limit to `seconds`, and yield the limit in effect. Raises LogindUnavailableError."""
    try:
        if await logind.max_delay_seconds() < seconds:
            try:
                await _raise(logind, seconds, clock, drop_in)
            except (OSError, LogindUnavailableError) as error:
                log.warning("shutdown_delay_not_raised", path=str(drop_in), error=str(error))
        yield await logind.max_delay_seconds()
    finally:
        with suppress(OSError, LogindUnavailableError):
            drop_in.unlink()  # noqa: ASYNC240 - /run is in memory
            await within(clock, RESTORE_SECONDS, logind.reload())


async def _raise(logind: Logind, seconds: float, clock: Clock, drop_in: Path) -> None:
    drop_in.parent.mkdir(mode=0o755, exist_ok=True)
    content = f"# Written by the Windlass host agent.\n[Login]\nInhibitDelayMaxSec={math.ceil(seconds)}\n"
    write_atomically(drop_in, content, mode=0o644)
    await logind.reload()
    for _ in range(RELOAD_CHECKS):
        if await logind.max_delay_seconds() >= seconds:
            return
        await clock.sleep(RELOAD_SECONDS)
